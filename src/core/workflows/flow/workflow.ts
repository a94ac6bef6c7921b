// workflow(): a capability whose handler consists of steps that are recorded in a history.

import { z } from 'zod';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { name as nameSchema } from '../../../base/names.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import { WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import type { CapabilityContract } from '../../tasks/capability-contract.js';
import type { Attempt } from '../../worker/attempt/attempt.js';
import type { Context } from '../../worker/attempt/context.js';
import { type Capability, capability, type Offer } from '../../worker/capability.js';
import { type ErrorClass, ErrorClasses } from '../engine/values.js';
import { FIRST_VERSION } from '../histories/rules.js';
import type { Versions, WorkflowCode } from './code.js';
import type { Flow } from './flow.js';

/** A workflow: an agent offers it, and clients submit it like any capability. */
export type Workflow<In, Out, Handled = In, Returned = Out, Chunk = unknown> = CapabilityContract<
  In,
  Out,
  Handled,
  Returned,
  Chunk
> &
  Offer;

export interface WorkflowOptions {
  /** The version of this code. A workflow runs to its end on the version that started it. Default: '1'. */
  readonly version?: string;
  /**
   * Earlier versions, which finish the workflows that they started, and start those whose input only they accept. Each
   * is a workflow() with the same name.
   */
  readonly previous?: readonly Offer[];
  /** The error classes that steps throw and the workflow catches, so that `instanceof` works on every agent. */
  readonly errors?: readonly ErrorClass[];
  /**
   * If changed code would run a new step before steps that have already run, such as a renamed one, the workflow is
   * held until the code fits again. Otherwise the step runs and is reported. Default: true.
   */
  readonly strict?: boolean;
  /**
   * In a replay after compensation, whether a step that had finished or failed after an undone step always gets a new
   * idempotency key, or only if a result before it has changed. Without it, a replay that would skip such a step fails.
   */
  readonly renewKeys?: boolean;
}

/** Keyed by `invoke`, which copies of the offer share. */
const versionsOf = new WeakMap<Offer['invoke'], Versions>();

/**
 * Defines a workflow. `of`: its name, or a capability with schemas. `run`: its code, which is replayed from the start
 * after each long wait and each crash; see Flow.
 */
export function workflow<In = unknown, Out = unknown, Handled = In, Returned = Out, Chunk = unknown>(
  of: string | Capability<In, Out, Handled, Returned, Chunk>,
  run: (input: Handled, flow: Flow) => Returned | Promise<Returned>,
  options: WorkflowOptions = {},
): Workflow<In, Out, Handled, Returned, Chunk> {
  checkOptions('workflow', options, { version: true, previous: true, errors: true, strict: true, renewKeys: true });
  const defined = (typeof of === 'string' ? capability(of) : of) as Capability<In, Out, Handled, Returned>;
  const { name } = defined;
  const flows = new WeakMap<Context, Flow>();
  const offer = defined.handle((input, context) => run(input, flows.get(context)!));
  const current: WorkflowCode = {
    version: validate(nameSchema, options.version ?? FIRST_VERSION, `The version of workflow '${name}'`),
    errors: new ErrorClasses(options.errors),
    isStrict: validate(z.boolean().default(true), options.strict, `The option 'strict' of workflow '${name}'`),
    renewsKeys: validate(z.boolean().optional(), options.renewKeys, `The option 'renewKeys' of workflow '${name}'`),
    accepts: (input) => offer.accepts?.(input) ?? true,
    run(input, flow) {
      flows.set(flow.context, flow);
      return offer.invoke(input, flow.context);
    },
  };
  const versions: Versions = [current, ...(options.previous ?? []).flatMap((each) => earlierVersions(name, each))];
  const repeated = versions.find(({ version }, i) => versions.findIndex((other) => other.version === version) < i);
  if (repeated !== undefined)
    throw InvalidInput(
      `Workflow '${name}'`,
      `it has version '${repeated.version}' twice. Give the new code a different version`,
    );
  const invoke: Offer['invoke'] = async (input, context) => {
    if (context.kind !== 'task')
      throw NotSupported(`'${name}' is a workflow and cannot be called as a request`, 'Submit it as a task');
    // Loaded on first use, since most agents have no workflows.
    const { runTask } = require('./run.js') as typeof import('./run.js');
    return runTask(versions, input, context as Attempt);
  };
  versionsOf.set(invoke, versions);
  return {
    ...offer,
    options: defined.options,
    record: {
      ...offer.record,
      tags: [...new Set([...offer.record.tags, WORKFLOW_TAG])],
      workflow_versions: versions.map(({ version }) => version),
    },
    accepts: (input: unknown) => versions.some((version) => version.accepts(input)),
    invoke,
  } as Workflow<In, Out, Handled, Returned, Chunk>;
}

function earlierVersions(name: string, previous: Offer): Versions {
  const versions = previous?.name === name ? versionsOf.get(previous.invoke) : undefined;
  if (versions !== undefined) return versions;
  throw InvalidInput(`The option 'previous' of workflow '${name}'`, `each item must be a workflow() named '${name}'`);
}
