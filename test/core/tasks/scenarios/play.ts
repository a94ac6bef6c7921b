// Runs this folder's scenarios on the task store: one command per line, with its changes as a trace.
//
//   submit a; b after a c:skip; d after b approval priority=0 attempts=2 timeout=5s deadline=1m not-before=10s
//       capability=test agent=ann
//   append e after a            adds to the run
//   claim a by ann [again]      again: the message is a redelivery
//   complete|skip|fail|give-up|hand-back a [by ann] [late]
//                               claims an unclaimed task first; late: uses the token of an older attempt
//   pick new|started 2 by ann   picks a task of that kind and class from the agent's lists
//   shelve a                    its agent has read its message, and has no slot for it
//   redrive a 1                 redrives the task's first death
//   resolve a skip|complete     as an operator
//   stopped a                   the tree of a resolved task has stopped
//   wait 5s                     fires timers, timeouts and deadlines
//   approve|cancel a, lose ann, watch a, dispatch a, relay

import { type AttemptEnd, type SettleContext, verdictOf } from '../../../../src/core/queue/attempt/rules/verdict.js';
import type { PickKind } from '../../../../src/core/queue/routing/pick-lists.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import type { TaskStore } from '../../../../src/core/stores.js';
import type { FailureRule } from '../../../../src/core/tasks/contract.js';
import { RESOLUTIONS } from '../../../support/task-commands.js';
import type { EmbeddedTasks } from '../../../support/task-model.js';

const RUN = 'r';
const ERROR = { code: 'HANDLER_FAILED', message: 'broke' };
const ENDS: Record<string, AttemptEnd> = {
  complete: { kind: 'returned', output: '"ok"' },
  skip: { kind: 'returned', output: 'null', skipReason: 'nothing to do' },
  fail: { kind: 'failed', error: ERROR, retryable: true },
  'give-up': { kind: 'failed', error: ERROR, retryable: false },
  'hand-back': { kind: 'handed_back' },
};
const UNITS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

export class Play {
  readonly #tasks: EmbeddedTasks;
  readonly #store: TaskStore;
  /** The first token of each task, which a late attempt still holds. */
  readonly #oldTokens = new Map<string, number>();

  constructor(tasks: EmbeddedTasks) {
    this.#tasks = tasks;
    this.#store = tasks.store;
  }

  get #now(): number {
    return this.#tasks.clock.now();
  }

  /** Executes one line and resolves to its trace. */
  async line(text: string): Promise<string> {
    const before = await this.#states();
    const said = await this.#carryOut(text);
    return [said, ...changes(before, await this.#states())].filter((part) => part !== '').join('; ') || 'nothing';
  }

  async #carryOut(text: string): Promise<string> {
    const [verb = '', ...rest] = text.split(' ');
    const words = rest.join(' ');
    switch (verb) {
      case 'submit':
      case 'append':
        return this.#submit(words, verb === 'append');
      case 'claim':
        return this.#claim(rest[0]!, rest[2] ?? 'ann', rest.includes('again'));
      case 'pick':
        return this.#pick(rest[0] as PickKind, Number(rest[1]) as NewTask['priority'], rest[3]!);
      case 'shelve':
        await this.#store.claim({ id: idOf(words), holder: 'ann', redelivered: false, shelves: true });
        return '';
      case 'approve':
        return ignoring('approved', (await this.#store.approve(idOf(words), {})).outcome);
      case 'cancel':
        return this.#cancel(idOf(words), 'cancelled_by_request');
      case 'redrive':
        return this.#redrive(rest[0]!, rest[1]);
      case 'resolve': {
        const outcome = RESOLUTIONS[rest[1] as keyof typeof RESOLUTIONS];
        return ignoring('resolved', (await this.#store.resolve({ id: idOf(rest[0]!), outcome, by: 'me' })).outcome);
      }
      case 'stopped':
        await this.#store.releaseSuccessors(idOf(words), [idOf(words)]);
        return '';
      case 'lose':
        await this.#store.rescue(words, 2, 500);
        return '';
      case 'wait':
        return this.#wait(msOf(words));
      case 'watch':
        return `watch: ${JSON.stringify(await this.#store.watch(words === 'run' ? RUN : idOf(words), 'me'))}`;
      case 'dispatch': {
        const { id, priority } = (await this.#record(idOf(words)))!.task;
        await this.#store.dispatched([{ id, priority }], UNITS.m!);
        return '';
      }
      case 'relay':
        return `due ${ids((await this.#store.due(10)).map(({ task }) => task)) || 'none'}`;
      default:
        return this.#settle(verb, words);
    }
  }

  async #submit(words: string, append: boolean): Promise<string> {
    const tasks = words.split(';').map((line) => taskOf(line.trim().split(' '), this.#now));
    const run = { run: RUN, tasks, labels: {}, digest: words, append };
    const context = { owner: 'me', traceparent: '', root: RUN, hops: 0 };
    const { outcome, ...details } = await this.#store.submitRun(run, context);
    return outcome === 'accepted' ? '' : [outcome, ...Object.values(details)].join(' ');
  }

  async #claim(key: string, holder: string, redelivered: boolean): Promise<string> {
    const answer = await this.#store.claim({ id: idOf(key), holder, redelivered });
    if (answer.outcome === 'held') return `held by ${answer.by}`;
    if (answer.outcome === 'obsolete') return `ignored: ${answer.state}`;
    if (answer.outcome === 'unknown' || answer.outcome === 'draining') return answer.outcome;
    if (!this.#oldTokens.has(answer.id)) this.#oldTokens.set(answer.id, answer.token);
    return `attempt ${answer.attempt}`;
  }

  async #pick(kind: PickKind, priority: NewTask['priority'], agent: string): Promise<string> {
    const { task } = await this.#store.pick({ holder: agent, agent, kind, priority, capabilities: ['build'] });
    return task === undefined ? '' : `attempt ${task.attempt}`;
  }

  async #settle(verb: string, words: string): Promise<string> {
    const [key = '', ...how] = words.split(' ');
    const id = idOf(key);
    const late = how.includes('late');
    if (!late && (await this.#record(id))?.state === 'ready') await this.#claim(key, how[1] ?? 'ann', false);
    const record = await this.#record(id);
    if (record === undefined) return 'unknown';
    const about = this.#about(record.failed, record.task.maxAttempts);
    const settlement = {
      id,
      token: late ? this.#oldTokens.get(id)! : record.token,
      holder: record.holder ?? 'ann',
      verdict: verdictOf(ENDS[verb]!, about),
    };
    const answer = await this.#store.settle(settlement);
    if (verb === 'hand-back' && answer.outcome === 'settled') return `given back, ready ${ids(answer.ready)}`;
    return answer.outcome === 'settled' ? '' : `ignored: ${answer.outcome}`;
  }

  async #record(id: string) {
    return (await this.#tasks.model()).tasks.get(id);
  }

  #about(failedAttempts: number, maxAttempts: number): SettleContext {
    return { failedAttempts, maxAttempts, message: {}, offered: undefined, random: 1 };
  }

  async #redrive(key: string, death: string | undefined): Promise<string> {
    const which = death === undefined ? {} : { death: Number(death) };
    const { outcome } = await this.#store.redrive({ id: idOf(key), ...which });
    return ignoring('redriven', outcome);
  }

  async #cancel(id: string, reason: 'cancelled_by_request' | 'deadline'): Promise<string> {
    const state = reason === 'deadline' ? 'dead' : 'cancelled';
    const answer = await this.#store.cancel(id, { state, reason });
    if (answer.outcome === 'already_final') return `ignored: already ${answer.state}`;
    return answer.outcome === 'unknown' ? 'unknown' : answer.holder === undefined ? '' : `told ${answer.holder}`;
  }

  /** Advances the clock and runs the rescuer: timers first, then overdue tasks. */
  async #wait(ms: number): Promise<string> {
    this.#tasks.clock.advance(ms);
    await this.#store.release(500);
    for (const task of await this.#store.overdue(0, 100)) {
      if (task.cause !== 'timeout') await this.#cancel(task.id, 'deadline');
      else {
        const verdict = verdictOf(
          { kind: 'timed_out', error: ERROR },
          this.#about(task.failedAttempts, task.maxAttempts),
        );
        await this.#store.settle({ ...task, verdict });
      }
    }
    return '';
  }

  /** The current state of each task and of the run. */
  async #states(): Promise<Map<string, string>> {
    const model = await this.#tasks.model();
    const states = new Map<string, string>();
    for (const id of model.tasks.keys()) {
      const { status, reason, agent, due_at } = (await this.#store.find(id))!;
      const about = [
        ...(reason === undefined ? [] : [reason]),
        ...(status === 'running' ? [agent!] : []),
        ...(due_at === undefined ? [] : [`in ${Date.parse(due_at) - this.#now} ms`]),
      ];
      states.set(keyOf(id), about.length === 0 ? status : `${status} (${about.join(', ')})`);
    }
    const run = model.runs.get(RUN);
    if (run !== undefined) states.set('run', run.state!);
    return states;
  }
}

/** 'ready b c; dead d (dependency_failed); run failed', in submission order. Elapsed waiting time is not a change. */
function changes(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): string[] {
  const byState = new Map<string, string[]>();
  for (const [key, state] of after) {
    const was = before.get(key);
    if (was === state || (was !== undefined && was.replace(/in .*/, '') === state.replace(/in .*/, ''))) continue;
    if (key !== 'run') byState.set(state, [...(byState.get(state) ?? []), key]);
  }
  const parts = [...byState].map(([state, keys]) => {
    const [word, about] = state.split(/ (?=\()/);
    return [word, ...keys, ...(about === undefined ? [] : [about])].join(' ');
  });
  const run = after.get('run');
  return run === before.get('run') || run === undefined ? parts : [...parts, `run ${run}`];
}

function ignoring(expected: string, outcome: string): string {
  return outcome === expected ? '' : `ignored: ${outcome}`;
}

function taskOf([key = '', ...words]: readonly string[], now: number): NewTask {
  const settings = new Map(
    words.filter((word) => word.includes('=')).map((word) => word.split('=') as [string, string]),
  );
  const from = words.indexOf('after') + 1;
  const after = from === 0 ? [] : words.slice(from).filter((word) => word !== 'approval' && !word.includes('='));
  const time = (name: string, from: number) => (settings.has(name) ? from + msOf(settings.get(name)!) : undefined);
  const optional = {
    timeoutMs: time('timeout', 0),
    deadlineAt: time('deadline', now),
    notBefore: time('not-before', now),
    assignedTo: settings.get('agent'),
  };
  return {
    id: idOf(key),
    capability: settings.get('capability') ?? 'build',
    priority: Number(settings.get('priority') ?? 2) as NewTask['priority'],
    body: '{}',
    maxAttempts: Number(settings.get('attempts') ?? 3),
    dependencies: after.map((edge) => {
      const [dependency = '', rule = 'fail'] = edge.split(':');
      return { key: dependency, rule: rule as FailureRule };
    }),
    requiresApproval: words.includes('approval'),
    ...(Object.fromEntries(Object.entries(optional).filter(([, value]) => value !== undefined)) as Partial<NewTask>),
  };
}

function msOf(text: string): number {
  const [, number, unit = ''] = /^(\d+)([a-z]+)$/.exec(text) ?? [];
  return Number(number) * UNITS[unit]!;
}

const idOf = (key: string): string => `${RUN}.${key}`;
const keyOf = (id: string): string => id.slice(RUN.length + 1);
const ids = (tasks: readonly { readonly id: string }[]): string => tasks.map(({ id }) => keyOf(id)).join(' ');
