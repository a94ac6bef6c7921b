// The unfinished and scheduled work of a fleet that has no record, so that a check can account for it. It only reads.
import { z } from 'zod';
import type { Scope } from '../../queue/access/contract.js';
import { taskState } from '../../queue/tasks/contract.js';
import { isFinalState } from '../../queue/tasks/rules/states.js';
import { findInScope } from '../../queue/tasks/scope.js';
import type { TaskCursor } from '../../queue/tasks/store-types.js';
import type { CoreStores } from '../../stores.js';

const PAGE = 1000;
const MAX_EXAMPLES = 5;

export const survey = z.object({
  /** Set if it covers only this tenant. */
  tenant: z.string().optional(),
  /** By capability. `examples`: the ids of tasks, or the names of schedules. */
  work: z.array(
    z.object({ of: z.enum(['task', 'schedule']), type: z.string(), count: z.int(), examples: z.array(z.string()) }),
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
  const add = (of: SurveyedWork['of'], type: string, id: string): void => {
    const group = groups.get(`${of} ${type}`) ?? { of, type, count: 0, examples: [] };
    groups.set(`${of} ${type}`, group);
    if (++group.count <= MAX_EXAMPLES) group.examples.push(id);
  };
  for await (const { id, capability } of unrecordedTasks(stores, options)) add('task', capability, id);
  // Such credentials may read neither schedules nor agents.
  if (scope !== undefined) return { tenant, work: [...groups.values()] };
  for (const { spec } of await stores.schedules.list())
    if (tenant === undefined || spec.task.tenant === tenant) add('schedule', spec.task.capability, spec.name);
  const running = (await stores.agents.all())
    .filter(({ status }) => status !== 'offline')
    .map(({ agent_id: id, capabilities }) => ({ id, offers: capabilities.map(({ name }) => name).sort() }));
  const agents = [...new Map(running.map((agent) => [agent.offers.join(), agent])).values()];
  return { tenant, work: [...groups.values()], agents };
}

async function* unrecordedTasks({ tasks }: SurveyStores, { recorded, tenant, scope, signal }: SurveyOptions) {
  const states = taskState.options.filter((state) => !isFinalState(state));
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
