rules:
  # actionlint rejects the syntax "$/" that this audit asks for. For a reusable workflow, "./" means the same commit too.
  self-repository:
    ignore: [release.yml, selinux.yml]
