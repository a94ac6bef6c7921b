// Defines the reference agents. Muster's `dist/cli/reference-agent.js` starts each in a separate process.

import { type AgentDefinition, agent, type Offer, patterns, planner } from 'muster';
import { deployService, healthCheck } from './actions/environment.js';
import { forwardedRepairActions, repairActions } from './actions/repair.js';
import { documentationActions, reviewPr, runRemoteTests } from './actions/repository.js';
import {
  applyChangeContract,
  breakDemoSiteContract,
  checkSiteContract,
  codeReviewContract,
  deploySiteContract,
  diagnoseChangesContract,
  diagnoseHealthContract,
  diagnoseLogContract,
  repairSiteContract,
  runTestsContract,
  writeDeploymentGuideContract,
  writeDocsContract,
  writeUserGuideContract,
} from './capabilities.js';
import { runTests } from './cicd.js';
import { codeReview } from './code-review.js';
import { configuredCoder } from './coder.js';
import { diagnoseChanges, diagnoseHealth, diagnoseLog } from './diagnosis.js';
import { writeDocs } from './documentation.js';
import { applyChange } from './feature-dev.js';
import { greet } from './greeter.js';
import { writeDeploymentGuide, writeUserGuide } from './guides.js';
import { deploySiteTask } from './infrastructure.js';
import { languageModel } from './language-model.js';
import { breakDemoSite, checkSite, repairSite, resumeDeployments, stopDeployments } from './sites.js';
import { parallelDocumentation } from './workflows/parallel-documentation.js';
import { prDeployment } from './workflows/pr-deployment.js';
import { requestToDeployment } from './workflows/request-to-deployment.js';
import { selfHealing } from './workflows/self-healing.js';

interface Settings {
  readonly MUSTER_LLM_MODEL?: string | undefined;
  readonly MUSTER_CODING_AGENT?: string | undefined;
}

export interface ReferenceAgent {
  readonly definition: AgentDefinition;
  /**
   * The same agent under another id. Two processes with the same id would replace each other. If `config` has a
   * language model or a coding agent, the agent also offers the capabilities that need one. `without`: capabilities to
   * omit.
   */
  as(id: string, config?: Settings, without?: readonly string[]): AgentDefinition;
  /** Restarts what an earlier process has left, such as served sites. Call it after the agent has started. */
  resume: typeof resumeDeployments;
  /** Stops anything that outlives the agent's tasks, such as served sites. Call it after the agent has stopped. */
  cleanUp(): Promise<void>;
}

const none = async (): Promise<void> => undefined;

/** By agent id. */
export const referenceAgents: ReadonlyMap<string, ReferenceAgent> = new Map([
  one(
    'feature-dev',
    'Feature development',
    [applyChangeContract.handle(applyChange), diagnoseChangesContract.handle(diagnoseChanges)],
    { configured: ({ MUSTER_CODING_AGENT: file }) => (file === undefined ? [] : [configuredCoder(file)]) },
  ),
  one('code-review', 'Code review', [
    codeReviewContract.handle((input, context) => codeReview(input, context, languageModel(context))),
    reviewPr,
    ...forwardedRepairActions,
  ]),
  one(
    'infrastructure',
    'Infrastructure',
    [
      deploySiteContract.handle(deploySiteTask),
      checkSiteContract.handle(checkSite),
      repairSiteContract.handle(repairSite),
      breakDemoSiteContract.handle(breakDemoSite),
      diagnoseHealthContract.handle(diagnoseHealth),
      deployService,
      healthCheck,
      ...repairActions,
    ],
    { resume: resumeDeployments, cleanUp: stopDeployments },
  ),
  one('cicd', 'Continuous integration', [
    runTestsContract.handle(runTests),
    diagnoseLogContract.handle(diagnoseLog),
    runRemoteTests,
    ...forwardedRepairActions,
  ]),
  one(
    'documentation',
    'Documentation',
    [
      writeDocsContract.handle(writeDocs),
      writeUserGuideContract.handle(writeUserGuide),
      writeDeploymentGuideContract.handle(writeDeploymentGuide),
      ...documentationActions,
    ],
    { concurrency: 3 },
  ),
  one(
    'orchestrator',
    'Orchestrator',
    [prDeployment, requestToDeployment, selfHealing, parallelDocumentation, patterns()],
    {
      configured: ({ MUSTER_LLM_MODEL: model }) => (model === undefined ? [] : [planner()]),
    },
  ),
]);

/**
 * The agents that the container image can start: the reference agents, and the greeter as a smoke test for a deployed
 * fleet.
 */
export const deployableAgents: ReadonlyMap<string, ReferenceAgent> = new Map([
  ...referenceAgents,
  one('greeter', 'Greeter', greet),
]);

interface Options {
  readonly resume?: ReferenceAgent['resume'];
  readonly cleanUp?: () => Promise<void>;
  readonly concurrency?: number;
  readonly configured?: (config: Settings) => readonly Offer[];
}

function one(
  id: string,
  name: string,
  offers: Offer | readonly Offer[],
  { resume = none, cleanUp = none, configured, ...options }: Options = {},
): [string, ReferenceAgent] {
  const as: ReferenceAgent['as'] = (other, config, without = []) => {
    const more = configured?.(config ?? {}) ?? [];
    const offered = [offers, more].flat().filter((offer) => !without.includes(offer.name));
    return agent(other, offered, { name, pool: id, tags: ['reference'], ...options });
  };
  return [id, { definition: as(id), as, resume, cleanUp }];
}
