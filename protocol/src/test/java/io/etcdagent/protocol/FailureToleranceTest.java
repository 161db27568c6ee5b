package io.etcdagent.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FailureToleranceTest {

    @ParameterizedTest
    @CsvSource({"1,1,0", "2,2,0", "3,3,1", "3,2,0", "3,1,0", "4,4,1", "4,3,0", "5,5,2", "5,4,1"})
    void of_countsHealthyVotersBeyondQuorum(int voters, int healthyVoters, int expectedMembers) {
        assertEquals(expectedMembers, FailureTolerance.of(voters, healthyVoters).members());
    }
}
