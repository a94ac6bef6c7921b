// The stages of a walk for records that are not part of a task: events, decisions, conversations, costs and breakers.

import { feedQueue } from '../../../../base/bus/topology.js';
import { TimedOut } from '../../../../base/errors/errors.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { sleep } from '../../../../base/time/clock.js';
import { isDecision } from '../../../../core/journal/decisions.js';
import { FeedCollector } from '../../../../core/messaging/events/collector.js';
import { tenantOf } from '../../../../core/policies/breakers/contract.js';
import { NOTIFY_CAPABILITY } from '../../../../core/ports/reserved-names.js';
import type { TenantHost } from '../ports.js';
import type { Conversation, Fields } from './store.js';
import { selected } from './store.js';
import type { TenantVisit, Visit } from './visit.js';

const PAGE = 500;
const COLLECT_MS = 60_000;
const COLLECT_POLL_MS = 250;

export async function visitEvents(visit: Visit): Promise<void> {
  const { instance, owns, data, found, problem } = visit;
  const { feed } = instance.ports;
  await collectEvents(instance).catch((error) =>
    problem({
      what: `Events in RabbitMQ could not be moved to the feed: ${errorMessage(error)}`,
      next: 'Repeat this with the RabbitMQ login of a manager',
    }),
  );
  let count = 0;
  // A bare number, so that trimming does not interrupt the read.
  for (let [after, size] = ['0', PAGE]; size === PAGE;) {
    const entries = (await feed.read(after, PAGE)) as readonly { seq: number; text: string }[];
    [after, size] = [String(entries.at(-1)?.seq), entries.length];
    const events = entries.map(({ text }): Fields => JSON.parse(text));
    for (const event of events) owns.learnFrom(event);
    const own = await selected(events, (event) => owns.event(event));
    count += own.length;
    // A notification may also report on other tenants.
    const shown = own.filter(({ capability }) => capability !== NOTIFY_CAPABILITY);
    await found('events', { count: 0, lines: () => shown.map((event) => ({ kind: 'event', event })) });
  }
  if (count > 0) await found('events', { count, erase: () => data[0].eraseEvents((event) => owns.event(event)) });
}

/** While no API runs, events wait in a queue. */
async function collectEvents({ ports, emitter, config }: TenantHost): Promise<void> {
  const { bus, feed, clock } = ports;
  const prefix = config.MUSTER_PREFIX;
  const state = await bus.inspect(feedQueue(prefix));
  if (state === undefined || state.consumers > 0 || state.messages === 0) return;
  const collector = new FeedCollector({
    bus,
    feed,
    clock,
    emitter,
    prefix,
    maxPayload: config.MUSTER_MAX_PAYLOAD,
  });
  await collector.start();
  try {
    const until = clock.monotonic() + COLLECT_MS;
    do {
      if (clock.monotonic() > until) throw TimedOut('Collecting them', COLLECT_MS);
      await sleep(clock, COLLECT_POLL_MS);
    } while (((await bus.inspect(feedQueue(prefix)))?.messages ?? 0) > 0);
  } finally {
    await collector.stop();
  }
}

export async function visitDecisions({ instance, owns, data, found }: Visit): Promise<void> {
  const { journal } = instance.ports;
  await journal.drain();
  let count = 0;
  for (let [after, size] = ['0-0', PAGE]; size === PAGE;) {
    const entries = await journal.read({ after, limit: PAGE, filter: { of: 'decisions' } });
    [after, size] = [entries.at(-1)?.id ?? after, entries.length];
    const own = await selected(entries.filter(isDecision), (entry) => owns.decision(entry));
    count += own.length;
    await found('decisions', { count: 0, lines: () => own.map((entry) => ({ kind: 'decision', entry })) });
  }
  // Also if none was found: an interrupted erasure may have reached only the copy that was read.
  await found('decisions', { count, erase: () => data[0].eraseDecisions(owns.name, (entry) => owns.decision(entry)) });
}

export async function visitConversations({ instance, owns, data: [store], found }: Visit): Promise<void> {
  for (const kind of ['thread', 'vote', 'session'] as const)
    for await (const page of store.conversations(kind))
      for (const id of await selected(page, (one) => owns.conversation(kind, one)))
        await found(`${kind}s`, {
          count: 1,
          lines: () => LINES[kind](instance.ports, id),
          erase: () => store.deleteConversation(kind, id),
        });
}

const LINES: Record<Conversation, (ports: TenantHost['ports'], id: string) => AsyncIterable<object>> = {
  async *thread({ threads }, id) {
    yield { kind: 'thread', thread: await threads.find(id) };
    for await (const message of numbered((after) => threads.messages(id, after, PAGE)))
      yield { kind: 'thread_message', thread: id, message };
  },
  async *vote({ votes }, id) {
    const vote = await votes.find(id);
    if (vote !== undefined) yield { kind: 'vote', vote, ballots: await votes.ballots(vote) };
  },
  async *session({ sessions }, id) {
    yield { kind: 'session', session: await sessions.find(id) };
    for await (const finding of numbered((after) => sessions.findings(id, { after, limit: PAGE })))
      yield { kind: 'finding', session: id, finding };
    for await (const action of numbered((after) => sessions.actions(id, { after, limit: PAGE })))
      yield { kind: 'action', session: id, action };
  },
};

/** Reads items that are numbered from 1 without gaps. */
async function* numbered<Item>(read: (after: number) => Promise<readonly Item[] | undefined>): AsyncGenerator<Item> {
  for (let after = 0, page = await read(0); page !== undefined && page.length > 0; page = await read(after)) {
    after += page.length;
    yield* page;
  }
}

export async function visitCosts({ instance: { ports }, tenant, data, found }: TenantVisit): Promise<void> {
  for (const store of data) for await (const some of store.costs(['tenant', tenant])) await found('costs', some);
  const { charges } = ports;
  if (charges === undefined) return;
  await charges.drain();
  for await (const page of charges.ofTenant(tenant))
    await found('costs', {
      count: page.length,
      lines: () => page.map((charge) => ({ kind: 'charge', charge })),
      erase: () => charges.delete(page),
    });
}

export async function visitBreakers({ instance: { ports }, tenant, actor, data, found }: TenantVisit): Promise<void> {
  for (const { name, state } of await ports.breakers.list()) {
    if (tenantOf(name)?.tenant !== tenant) continue;
    const erase = async (): Promise<void> => {
      // Running processes learn of the change.
      await ports.breakers.close(name, { by: actor, reason: 'its tenant is erased' });
      await data[0].deleteBreaker(name);
    };
    await found('breakers', { count: 1, lines: () => [{ kind: 'breaker', name, state }], erase });
  }
}
