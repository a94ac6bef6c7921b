// Finds what there is to report. It reads the stores, because events can be lost.

import { clip } from '../../../base/clip.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { splitTaskId } from '../../../base/names.js';
import { chronologicalKey } from '../../../base/paging.js';
import { tenantOf } from '../../../core/policies/breakers/contract.js';
import { capabilityOf } from '../../../core/policies/breakers/rules.js';
import { spentTenantOf } from '../../../core/policies/budgets/rules.js';
import { isCausedByBudget } from '../../../core/policies/budgets/tasks/client.js';
import { tenantBudget } from '../../../core/policies/budgets/tenant.js';
import { dayOf } from '../../../core/policies/costs/rules.js';
import { NOTIFY_CAPABILITY } from '../../../core/ports/reserved-names.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import type { Run } from '../../../core/tasks/contract.js';
import { actionText } from '../../collaboration/sessions/rules.js';
import type { InboxItem } from '../../views/approvals/contract.js';
import { actionItems, taskItems } from '../../views/approvals/inbox.js';
import type { LetterAt } from '../../views/overview/store.js';
import type { NotificationHost } from './ports.js';
import type { Occurrence } from './rules.js';

const PAGE = 250;
/** The time that risk rules get to approve a request before a person is asked. */
const RISK_GRACE_MS = 2000;
const MAX_TITLE = 200;
const MAX_DETAIL = 1000;

type Found = Omit<Occurrence, 'mark'> & { readonly identity: readonly unknown[] };

const page = (...names: readonly string[]): string => names.map((name) => `/${encodeURIComponent(name)}`).join('');

export class Sources {
  readonly #ports: NotificationHost['ports'];
  readonly #hide: (text: string) => string;
  /** By letterName(). A dead letter never changes, so each is loaded once. */
  #letters = new Map<string, readonly Occurrence[]>();
  /** Likewise, by the id of a run and the time of its end. */
  #runs = new Map<string, readonly Occurrence[]>();

  constructor(ports: NotificationHost['ports'], hide: (text: string) => string) {
    this.#ports = ports;
    this.#hide = hide;
  }

  /** The requests in the approvals inbox from this time on. */
  async approvals(since: number, now: number): Promise<Occurrence[]> {
    const { tasks, sessions, overviews } = this.#ports;
    const stores = { tasks, sessions, overviews, now: async () => now };
    const [latest] = await sessions.list(1);
    const actions = latest !== undefined && latest.changedAt >= since ? await actionItems(stores) : [];
    const found = actions.flatMap((item) => ofInbox(item, now)).filter(({ at }) => at >= since);
    let after: string | undefined = chronologicalKey({ id: '', openedAt: since });
    do {
      const { items, next } = await taskItems(stores, PAGE, after);
      const ids = items.map(({ id }) => id);
      const records = new Map((ids.length === 0 ? [] : await tasks.findTreeTasks(ids)).map((one) => [one.id, one]));
      for (const item of items) {
        const record = records.get(item.id);
        found.push(...ofInbox(item, now, record?.capability, splitTaskId(record?.path[0] ?? item.id).run));
      }
      after = next;
    } while (after !== undefined);
    return found.map((one) => this.#finish(one));
  }

  /** The last opening of each breaker, unless an operator has closed it. Failed probes do not make a new occurrence. */
  async breakers(): Promise<Occurrence[]> {
    return (await this.#ports.breakers.list()).flatMap(({ name, state }) => {
      if (state === undefined || (state.state === 'closed' && state.openedAt === undefined)) return [];
      const at = state.openedAt ?? state.since;
      const item = {
        title: name,
        detail: state.state === 'closed' ? 'It has closed again.' : (state.reason ?? state.error?.message),
        page: page('fleet'),
        command: `muster breaker show ${name}`,
        capability: (tenantOf(name) ?? capabilityOf(name))?.capability,
        breaker: name,
      };
      return this.#finish({ event: 'breaker.opened', source: 'breakers', identity: [name, at], at, item });
    });
  }

  /** The dead letters from this time on. */
  async letters(since: number): Promise<Occurrence[]> {
    const listed = await this.#listLetters(since);
    const missing = listed.filter((letter) => !this.#letters.has(letterName(letter)));
    if (missing.length > 0)
      for await (const some of this.#ports.letters.all({ since: missing.at(-1)!.diedAt, until: missing[0]!.diedAt }))
        for (const letter of some) {
          const occurrences = ofLetter(letter).map((one) => this.#finish(one));
          this.#letters.set(letterName({ id: letter.id, diedAt: Date.parse(letter.died_at) }), occurrences);
        }
    // An entry that could not be loaded is no longer valid.
    this.#letters = new Map(listed.map(letterName).map((name) => [name, this.#letters.get(name) ?? []]));
    return [...this.#letters.values()].flat();
  }

  /** The ends of runs with a name, from this time on. */
  async runs(since: number): Promise<Occurrence[]> {
    const { tasks } = this.#ports;
    const ends = new Map<string, readonly Occurrence[]>();
    for (const { run, at } of await tasks.namedEnds(since)) {
      const name = `${run}@${at}`;
      ends.set(name, this.#runs.get(name) ?? ofRun(await tasks.findRun(run), at).map((one) => this.#finish(one)));
    }
    this.#runs = ends;
    return [...ends.values()].flat();
  }

  /** Newest first. */
  async #listLetters(since: number): Promise<LetterAt[]> {
    for (let limit = this.#letters.size + PAGE; ; limit *= 4) {
      const newest = await this.#ports.overviews.newestLetters(limit);
      if (newest.length < limit || newest.at(-1)!.diedAt < since) return newest.filter(({ diedAt }) => diedAt >= since);
    }
  }

  /** Redacts before it shortens, since a part of a secret would not be recognized. */
  #finish({ identity, item, ...rest }: Found): Occurrence {
    const safe = (text: string | undefined, max: number) => text && clip(this.#hide(text), max);
    const texts = {
      title: safe(item.title, MAX_TITLE)!,
      detail: safe(item.detail, MAX_DETAIL),
      key: safe(item.key, MAX_TITLE),
      code: safe(item.code, MAX_TITLE),
    };
    return { ...rest, mark: digestOf([rest.event, ...identity]), item: { ...item, ...texts } };
  }
}

const letterName = ({ id, diedAt }: LetterAt): string => `${id}@${diedAt}`;

function ofInbox(waiting: InboxItem, now: number, capability?: string, root?: string): Found[] {
  const { id, name: title } = waiting;
  const at = Date.parse(waiting.since);
  const common = { event: 'approval.requested', source: 'inbox', at } as const;
  const command = 'muster approvals';
  if (waiting.type === 'action') {
    const { session, action } = waiting;
    const about = { kind: 'action', key: action.id, session };
    const item = { title, detail: actionText(action), page: page('sessions', session), command, ...about };
    return [{ ...common, identity: [id, at], item }];
  }
  return waiting.questions.flatMap(({ kind, key, question: detail, risk }): Found[] => {
    const item = { title, detail, page: page('runs', id), command, capability, task: id, kind, key };
    const approval = { ...common, identity: [id, key], isEarly: risk !== undefined && now - at < RISK_GRACE_MS, item };
    return kind === 'budget' ? [approval, { ...approval, event: 'budget.spent', item: { ...item, root } }] : [approval];
  });
}

/** A run that a replay has reopened is reported at its next end. */
function ofRun(run: Run | undefined, at: number): Found[] {
  if (run?.finished_at === undefined) return [];
  const { id, name = id, status, total, failed, replaced_by: successor } = run;
  const isReplaced = status === 'failed' && successor !== undefined;
  const item = {
    title: `${name}: ${isReplaced ? 'replaced' : status}`,
    detail: `Tasks: ${total}, of which ${failed} failed or were cancelled.`,
    page: page('runs', id),
    command: `muster task show ${id}`,
    run: id,
    status,
  };
  return [{ event: 'run.finished', source: 'runs', identity: [id, at], at, item }];
}

function ofLetter({ id, task, run, root = run, capability, error, fingerprint, died_at }: DeadLetter): Found[] {
  // Reporting a failed notification through the same receiver would never end.
  if (capability === NOTIFY_CAPABILITY) return [];
  const at = Date.parse(died_at);
  const about = { detail: error.message, capability, task, code: error.code };
  const dead: Found = {
    event: 'task.dead',
    source: 'letters',
    identity: [id, at],
    at,
    group: `${capability} ${fingerprint}`,
    item: {
      ...about,
      title: `${capability}: ${error.code}`,
      page: page('failures', fingerprint),
      command: `muster dlq show ${id}`,
    },
  };
  if (root === undefined || !isCausedByBudget(error as ErrorRecord)) return [dead];
  const { tenant } = spentTenantOf(error as ErrorRecord) ?? {};
  if (tenant !== undefined) {
    const item = { ...dead.item, title: `tenant ${tenant}`, command: `muster tenant show ${tenant}` };
    return [dead, { event: 'budget.spent', source: 'letters', identity: [tenantBudget(tenant), dayOf(at)], at, item }];
  }
  const item = { ...about, title: root, page: page('runs', root), command: `muster budget show ${root}`, root };
  return [dead, { event: 'budget.spent', source: 'letters', identity: [root], at, item }];
}
