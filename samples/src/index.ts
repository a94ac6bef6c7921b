// What `muster demo`, `muster up --agents` and the image of the agents use.
export { deployableAgents, referenceAgents } from './agents.js';
export { makeDemoRepository } from './demo-repository.js';
export { describeResult } from './demo-summary.js';
export { prDeploymentContract, prDeploymentOutput } from './workflows/pr-deployment.js';
