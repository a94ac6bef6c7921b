// Passes to the engine what a turn says about the steps of a library, such as muster.pydantic_ai.

import type { Roles } from '../../../core/workflows/engine/roles.js';
import type { Trial } from '../../../core/workflows/engine/trial.js';
import type { StepRole } from '../../../core/workflows/histories/contract.js';
import { impliedRole } from '../../../core/workflows/histories/release-0.2/implied-role.js';
import type { TurnRequest } from './contract.js';

export function declareLibrarySteps(request: TurnRequest, roles: Roles, trial: Trial | undefined): void {
  for (const [name, role] of request.roles ? Object.entries(request.roles) : impliedRoles(request))
    roles.declare(name, role);
  for (const { step, field } of request.reads ?? []) trial?.onRead?.(step, field);
  for (const { step, difference, models } of request.conversations ?? []) {
    if (difference !== undefined) trial?.onReused?.(step, difference);
    for (const { provider, name, url } of models)
      trial?.onModel?.({ provider, modelId: name, config: { url } }, undefined);
  }
}

/** For a turn without `roles`. Only the steps that begin with 'check' count as bookkeeping. */
function impliedRoles({ steps, trace = [] }: TurnRequest): [string, StepRole][] {
  return [...steps.map(({ name }) => name), ...trace.flatMap((event) => ('began' in event ? event.began : []))]
    .map((name): [string, StepRole] => [name, impliedRole(name)])
    .filter(([name, role]) => role !== 'bookkeeping' || name.startsWith('check '));
}
