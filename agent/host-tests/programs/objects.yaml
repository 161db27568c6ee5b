# Objects of many kinds, with the fields whose JSON differs most from their protobuf. Each is named "sample".
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: sample, labels: {"yes": "no", version: "1.10"}}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: sample}, automountServiceAccountToken: false, imagePullSecrets: [{name: a}]}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: sample}
  data: {script: "#!/bin/sh\n  exit 0 \n\n", empty: "", octal: "0755", time: "12:30", text: "größer: 日本語 🙂 # no comment", tab: "a\tb", "null": "~", lines: "a\n b\n"}
  binaryData: {bytes: AP/+}
- {apiVersion: v1, kind: Secret, metadata: {name: sample}, stringData: {password: secret}, immutable: false}
- apiVersion: v1
  kind: Pod
  metadata: {name: sample, finalizers: [example.org/keep]}
  spec:
    serviceAccountName: sample
    terminationGracePeriodSeconds: 0
    securityContext: {runAsUser: 0, supplementalGroups: [1, 2]}
    containers:
    - name: app
      image: app:1
      args: ["", "-x", "true", "1e3"]
      env: [{name: A, valueFrom: {secretKeyRef: {name: sample, key: password}}}]
      envFrom: [{configMapRef: {name: sample}}]
      resources: {limits: {cpu: "2", memory: 64Mi}, requests: {cpu: 100m}}
      livenessProbe: {httpGet: {port: http, path: /}}
      readinessProbe: {tcpSocket: {port: 8080}}
      lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
    volumes:
    - {name: a, emptyDir: {}}
    - {name: b, configMap: {name: sample, defaultMode: 256}}
    - {name: c, projected: {sources: [{secret: {name: sample}}, {downwardAPI: {items: [{path: n1, fieldRef: {fieldPath: metadata.name}}]}}]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: sample}
  spec: &workload
    replicas: 0
    selector: {matchLabels: {app: a}}
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a}]}}
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: sample}, spec: *workload}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: sample}, revision: 3, data: {spec: {$patch: replace, count: 1}}}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: sample}
  spec: {schedule: "*/5 * * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}}
- {apiVersion: v1, kind: Service, metadata: {name: sample}, spec: {selector: {app: a}, ports: [{port: 80, targetPort: http}]}}
- apiVersion: v1
  kind: Event
  metadata: {name: sample}
  involvedObject: {kind: Pod, name: sample, namespace: default}
  message: 'Pulled "a": done'
  count: 2
  firstTimestamp: "2027-01-02T03:04:05Z"
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: sample}, spec: {holderIdentity: a, leaseTransitions: 0, renewTime: "2027-01-02T03:04:05.060000Z"}}
- apiVersion: v1
  kind: Node
  metadata: {name: sample}
  spec: {taints: [{key: a, effect: NoSchedule}], podCIDR: 10.1.0.0/24}
  status: {capacity: {pods: "110"}, daemonEndpoints: {kubeletEndpoint: {Port: 10250}}, images: [{names: [a], sizeBytes: 9000000000}]}
- {apiVersion: v1, kind: PersistentVolume, metadata: {name: sample}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], nfs: {server: a, path: /a}}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: sample}, spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: sample}, rules: [{apiGroups: [""], resources: ["*"], verbs: [get]}]}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: sample}
  spec: {rules: [{host: a.example.org, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: sample, port: {number: 80}}}}]}}]}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: sample}, addressType: IPv4, endpoints: [{addresses: [10.1.0.1], conditions: {ready: false}}], ports: [{port: 80}]}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: sample}, spec: {maxUnavailable: 25%, selector: {}}}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: sample}, provisioner: example.org/a}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sample}, handler: runc}
- {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: sample}, spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: sample}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  metadata: {name: sample}
  webhooks:
  - {name: a.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {name: a, namespace: a}}, rules: [{operations: [CREATE], apiGroups: [none], apiVersions: [v1], resources: [none]}]}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: sample}
  spec:
    matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [none], apiVersions: [v1], resources: [none]}]}
    variables: [{name: a, expression: "true"}]
    validations: [{expression: variables.a}]
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.example.org}
  spec:
    group: example.org
    scope: Namespaced
    names: {plural: widgets, kind: Widget}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
- {apiVersion: v1, kind: PodTemplate, metadata: {name: sample}, template: {spec: {containers: [{name: a, image: a}]}}}
