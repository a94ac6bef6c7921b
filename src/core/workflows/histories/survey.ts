// The unfinished and scheduled work of a fleet that has no record, so that a check can account for it. It only reads.
import { z } from 'zod';
import type { Scope } from '../../access/contract.js';
import type { TaskCursor } from '../../queue/task/lookup.js';
import { undoneBy } from '../../queue/task/rules/of-workflow.js';
import type { CoreStores } from '../../stores.js';
import { isFinal, taskState } from '../../tasks/contract.js';
import { findInScope } from '../../tasks/scope.js';

const PAGE = 1000;
const MAX_EXAMPLES = 5;
/** Of one capability, and of all together. */
const MAX_INPUTS = 1000;
const MAX_INPUT_CHARACTERS = 8 * 1024 * 1024;
/** Inputs that are read concurrently. */
const INPUT_BATCH = 50;

export const survey = z.object({
  /** Set if it covers only this tenant. */
  tenant: z.string().optional(),
  /** By capability. `examples`: the ids of tasks, or the names of schedules. */
  work: z.array(
    z.object({
      of: z.enum(['task', 'schedule']),
      type: z.string(),
      count: z.int(),
      examples: z.array(z.string()),
      /** Set if the tasks are pinned to a release. */
      release: z.string().optional(),
      /** Those of the items that have not started, within the limits of a survey. */
      inputs: z.array(z.object({ id: z.string(), input: z.unknown() })).optional(),
    }),
  ),
  /** One running agent for each set of capabilities. Unset for credentials with a scope. */
  agents: z.array(z.object({ id: z.string(), offers: z.array(z.string()) })).optional(),
});
export type Survey = z.infer<typeof survey>;
export type SurveyedWork = Survey['work'][number];

export type SurveyStores = Pick<CoreStores, 'tasks' | 'schedules' | 'agents'>;

export interface SurveyOptions {
  /** The ids of the workflows that have a record. */
  readonly recorded: ReadonlySet<string>;
  readonly tenant: string | undefined;
  readonly scope: Scope | undefined;
  readonly signal: AbortSignal | undefined;
}

export async function takeSurvey(stores: SurveyStores, options: SurveyOptions): Promise<Survey> {
  const { tenant, scope } = options;
  const groups = new Map<string, SurveyedWork>();
  const add = (of: SurveyedWork['of'], type: string, id: string, release?: string): SurveyedWork => {
    const key = `${of} ${type} ${release ?? ''}`;
    const group = groups.get(key) ?? { of, type, count: 0, examples: [], ...(release !== undefined && { release }) };
    groups.set(key, group);
    if (++group.count <= MAX_EXAMPLES) group.examples.push(id);
    return group;
  };
  let characters = 0;
  const addInput = (group: SurveyedWork, id: string, input: unknown = {}): void => {
    characters += JSON.stringify(input).length;
    if (characters > MAX_INPUT_CHARACTERS) return;
    group.inputs ??= [];
    group.inputs.push({ id, input });
  };
  const unstarted: { readonly id: string; readonly group: SurveyedWork }[] = [];
  for await (const { id, capability, attempt, pinned, release } of unrecordedTasks(stores, options)) {
    const group = add('task', capability, id, pinned ? release : undefined);
    if (attempt === 0 && group.count <= MAX_INPUTS) unstarted.push({ id, group });
  }
  for (let from = 0; from < unstarted.length && characters <= MAX_INPUT_CHARACTERS; from += INPUT_BATCH) {
    options.signal?.throwIfAborted();
    const batch = unstarted.slice(from, from + INPUT_BATCH);
    for (const [i, task] of (await Promise.all(batch.map(({ id }) => stores.tasks.find(id)))).entries())
      if (task !== undefined && task.parameters_blob === undefined && undoneBy(task.parameters) === undefined)
        addInput(batch[i]!.group, task.id, task.parameters);
  }
  // Such credentials may read neither schedules nor agents.
  if (scope !== undefined) return { tenant, work: [...groups.values()] };
  for (const { spec } of await stores.schedules.list())
    if (tenant === undefined || spec.task.tenant === tenant)
      addInput(add('schedule', spec.task.capability, spec.name), spec.name, spec.task.parameters);
  const running = (await stores.agents.all())
    .filter(({ status }) => status !== 'offline')
    .map(({ agent_id: id, capabilities }) => ({ id, offers: capabilities.map(({ name }) => name).sort() }));
  const agents = [...new Map(running.map((agent) => [agent.offers.join(), agent])).values()];
  return { tenant, work: [...groups.values()], agents };
}

async function* unrecordedTasks({ tasks }: SurveyStores, { recorded, tenant, scope, signal }: SurveyOptions) {
  const states = taskState.options.filter((state) => !isFinal(state));
  let from: TaskCursor | undefined;
  do {
    signal?.throwIfAborted();
    const page = await tasks.page({ states, tenant, limit: PAGE, outline: true, hidesCursor: true }, from);
    // The task that would compensate for a workflow runs on the same record.
    const found = page.tasks.filter(({ id }) => !recorded.has(id) && !recorded.has(id.replace(/[.-]undo-\d+$/, '')));
    const visible =
      scope &&
      (await findInScope(
        tasks,
        scope,
        found.map(({ id }) => id),
      ));
    yield* found.filter(({ id }) => visible?.has(id) ?? true);
    from = page.next;
  } while (from !== undefined);
}
