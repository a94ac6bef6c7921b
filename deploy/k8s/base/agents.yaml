# One line per agent pool: the name of its Deployment, and its capabilities.
# After a change, run in deploy/: sh secrets.sh k8s/base/users.env
agents:
  - { id: muster-agents-greeter, pool: true, capabilities: [greet] }
  - { id: muster-agents-code-review, pool: true, capabilities: [code-review, review_pr, diagnose, apply_fix] }
  # For the component sample-agents:
  # - { id: muster-agents-feature-dev, pool: true, capabilities: [apply-change, diagnose-changes] }
  # - { id: muster-agents-infrastructure, pool: true, capabilities: [deploy-site, check-site, repair-site, break-demo-site, diagnose-health, deploy_service, health_check, diagnose, apply_fix] }
  # - { id: muster-agents-cicd, pool: true, capabilities: [run-tests, diagnose-log, run_tests, diagnose, apply_fix] }
  # - { id: muster-agents-documentation, pool: true, capabilities: [write-docs, write-user-guide, write-deployment-guide, generate_api_docs, generate_user_guide, generate_deployment_guide] }
  # - { id: muster-agents-orchestrator, pool: true, capabilities: [pr-deployment, request-to-deployment, self-healing, parallel-documentation, run-pattern] }
# The only other login is shared by the managers, the API servers and the CLI in their pods.
users:
  - { name: manager, role: manager }
