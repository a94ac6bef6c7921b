# One line per agent pool: the name of its Deployment, and its capabilities.
# After a change, run in deploy/: sh secrets.sh k8s/base/users.env
agents:
  - { id: muster-agents-greeter, pool: true, capabilities: [greet] }
  - { id: muster-agents-code-review, pool: true, capabilities: [code-review, review_pr, diagnose, apply_fix] }
# The only other login is shared by the managers, the API servers and the CLI in their pods.
users:
  - { name: manager, role: manager }
