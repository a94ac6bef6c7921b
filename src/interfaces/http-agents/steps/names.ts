// Translates between the names that an HTTP agent gives its steps and those in the history, which differ if an earlier
// holder of the task has used a name. See core/workflows/histories/step-owners.ts.

import type { Progress } from '../../../core/workflows/histories/progress/progress.js';
import type { Command, TurnRequest, TurnResponse } from './contract.js';

export class StepNames {
  readonly #owners: Progress['code']['owners'];
  readonly #capability: string;

  constructor({ code }: Progress, capability: string) {
    this.#owners = code.owners;
    this.#capability = capability;
  }

  readonly stored = (name: string): string => this.#owners.stored(this.#capability, name);

  /** Omits the steps of other workflows. */
  given(names: readonly string[]): string[] {
    return names.flatMap((name) => this.#owners.given(this.#capability, name) ?? []);
  }

  givenIn<T extends { readonly name: string }>(steps: readonly T[]): T[] {
    return steps.flatMap((step) => this.given([step.name]).map((name) => ({ ...step, name })));
  }

  ofStep(step: Command): Command {
    // An event is sent to the name of its step.
    const isEvent = (step.kind === 'refused' ? step.for : step.kind) === 'event';
    return { ...step, name: isEvent ? step.name : this.stored(step.name), locks: step.locks.map(this.stored) };
  }

  ofRequest(request: TurnRequest): TurnRequest {
    const { stored } = this;
    const { steps, received, caught, trace, roles, end, unusable } = request;
    return {
      ...request,
      steps: steps.map((step) => this.ofStep(step)),
      received: received && { ...received, name: stored(received.name) },
      roles: roles && Object.fromEntries(Object.entries(roles).map(([name, role]) => [stored(name), role])),
      caught: caught.map(stored),
      unusable: unusable?.map(stored),
      trace: trace?.map((each) =>
        'began' in each ? { began: stored(each.began) } : { received: stored(each.received) },
      ),
      end:
        end?.as === 'threw'
          ? { ...end, failed: end.failed.map(stored), causes: end.causes.map(stored), retried: end.retried.map(stored) }
          : end,
    };
  }

  ofResponse(response: TurnResponse): TurnResponse {
    const { completions, waiting, run, needs } = response;
    return {
      ...response,
      ...(completions && { completions: this.givenIn(completions) }),
      ...(waiting && { waiting: this.given(waiting) }),
      ...(needs && { needs: this.given(needs) }),
      ...(run && { run: this.givenIn(run) }),
    };
  }
}
