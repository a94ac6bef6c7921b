# One line per agent pool: its name, which is the prefix of its agent ids, and its capabilities.
# After a change, run: sh ../secrets.sh .env
agents:
  - { id: greeter, pool: true, capabilities: [greet] }
  - { id: code-review, pool: true, capabilities: [code-review, review_pr, diagnose, apply_fix] }
# The only other login is shared by the managers, the API server and the CLI in their containers.
users:
  - { name: manager, role: manager }
