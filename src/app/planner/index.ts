// planner(): the workflow behind `muster ask`. Its code is loaded only by agents that offer it.

import type { z } from 'zod';
import type { Workflow } from '../../core/workflows/flow/workflow.js';
import type { PlanRequest, PlanResult, planRequest } from './contract.js';
import type { PlannerOptions } from './workflow.js';

export type { PlannerOptions, PlanResult };

/**
 * The `plan-and-run` workflow: a language model turns a request into a plan, which runs once it is approved. Offer it
 * from your own agent, or start the reference agent `orchestrator` with a model.
 */
export function planner(options: PlannerOptions = {}): Workflow<z.input<typeof planRequest>, PlanResult, PlanRequest> {
  return (require('./workflow.js') as typeof import('./workflow.js')).plannerWorkflow(options);
}
