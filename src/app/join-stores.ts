// Combines the stores of all partitions. Task data lives in the task's partition, and everything else in partition 0.

import { sum } from '../base/counts.js';
import { fractionOf } from '../base/redis/memory.js';
import type { OutputStore } from '../core/data/output/store.js';
import type { BudgetStore } from '../core/policies/budgets/store.js';
import type { CostStore } from '../core/policies/costs/store.js';
import type { DeadLetter } from '../core/queue/dead-letters/contract.js';
import { type DeadLetterStore, type LetterKey, newestOf } from '../core/queue/dead-letters/store.js';
import { joinAgentStores } from '../modules/storage/partitions/agents.js';
import { copyingGates } from '../modules/storage/partitions/gates.js';
import { joinReleaseStores } from '../modules/storage/partitions/releases.js';
import { addCounts, PartitionRouter, type Report } from '../modules/storage/partitions/router.js';
import { joinTaskStores } from '../modules/storage/partitions/tasks.js';
import type { AuditStore } from '../modules/views/audit/store.js';
import { joinGroups } from '../modules/views/overview/deferred.js';
import type { OverviewStore } from '../modules/views/overview/store.js';
import type { Stores } from './stores.js';

/** `partitions` is ordered by partition number. `report` is called when a partition becomes unavailable. */
export function joinStores(
  partitions: readonly Stores[],
  report?: Report,
  spreads?: (capability: string) => boolean,
): Stores {
  const first = partitions[0]!;
  const each = <Name extends keyof Stores>(name: Name): Stores[Name][] => partitions.map((stores) => stores[name]);
  const joined = {
    ...first,
    pendingWork: undefined,
    tasks: joinTaskStores(each('tasks'), report),
    agents: joinAgentStores(each('agents'), each('tasks'), spreads),
    releases: joinReleaseStores(each('releases')),
    // Every process connects to partition 0, and registers its format there.
    formats: first.formats,
    letters: joinLetterStores(each('letters')),
    overviews: joinOverviewStores(each('overviews')),
    audits: joinAuditStores(each('audits')),
    budgets: joinBudgetStores(each('budgets')),
    costs: joinCostStores(each('costs')),
    output: joinOutputStores(each('output')),
    ...(first.tenantData && { tenantData: partitions.flatMap(({ tenantData = [] }) => tenantData) }),
    ...(first.recoveries && { recoveries: partitions.flatMap(({ recoveries = [] }) => recoveries) }),
    ...(first.archives && { archives: partitions.flatMap(({ archives = [] }) => archives) }),
  };
  return copyingGates(joined, partitions, report);
}

function joinLetterStores(stores: readonly DeadLetterStore[]): DeadLetterStore {
  const router = new PartitionRouter(stores);
  const { first } = router;
  // Dead letters of messages that are not tasks are in partition 0.
  const taskOf = ({ task }: Pick<LetterKey, 'task'>): string => task ?? '';
  return {
    keep: (letters) => router.split(letters, taskOf, (store, some) => store.keep(some)),
    check: (keys) => router.split(keys, taskOf, (store, some) => store.check(some)),
    settle: (keys, how) => router.split(keys, taskOf, (store, some) => store.settle(some, how)),
    restore: (keys) => router.send(keys, taskOf, (store, some) => store.restore(some)),
    all: (range = {}) =>
      inOrder(
        stores.map((store) => store.all(range)),
        (one, other) => one.died_at + one.id < other.died_at + other.id === (range.oldestFirst === true),
      ),
    unattributed: () => concatenate(stores, (store) => store.unattributed()),
    find: async (id) => (await router.all((store) => store.find(id))).find((letter) => letter !== undefined),
    async refusal(id) {
      const found = await Promise.all([...new Set([first, router.of(id)])].map((store) => store.refusal(id)));
      return newestOf(found.filter((refusal) => refusal !== undefined));
    },
    count: async (queue) => sum(await router.all((store) => store.count(queue))),
    tallies: async (query) => (await router.all((store) => store.tallies(query))).flat(),
    linkedRuns: async () => (await router.all((store) => store.linkedRuns())).flat(),
    recount: async () => void (await router.all((store) => store.recount())),
    async queues() {
      return [...new Set((await router.all((store) => store.queues())).flat())];
    },
    replace: async (letter) => router.of(taskOf(letter)).replace(letter),
    edit: async (key, edited, read) => router.of(taskOf(key)).edit(key, edited, read),
    async edited(ids) {
      return new Map((await router.all((store) => store.edited(ids))).flatMap((found) => [...found]));
    },
    beginReplay: (selection, now) => first.beginReplay(selection, now),
    finishReplay: (selection) => first.finishReplay(selection),
    recordSuccess: (success) => first.recordSuccess(success),
    successes: () => first.successes(),
    forgetSuccess: (capability) => first.forgetSuccess(capability),
  };
}

/** Merges sorted streams of dead letters. `isBefore` defines the order. */
async function* inOrder(
  lists: readonly AsyncIterable<readonly DeadLetter[]>[],
  isBefore: (one: DeadLetter, other: DeadLetter) => boolean,
): AsyncGenerator<readonly DeadLetter[]> {
  const open = lists.map((list) => ({ pages: list[Symbol.asyncIterator](), page: [] as readonly DeadLetter[], at: 0 }));
  const refill = async (list: (typeof open)[number]): Promise<void> => {
    while (list.at === list.page.length) {
      const next = await list.pages.next();
      if (next.done === true) {
        open.splice(open.indexOf(list), 1);
        return;
      }
      list.page = next.value;
      list.at = 0;
    }
  };
  for (const list of [...open]) await refill(list);
  while (open.length > 0) {
    const merged: DeadLetter[] = [];
    // Merge until one page is exhausted and must be refilled.
    for (let isOver = false; !isOver;) {
      let first = open[0]!;
      for (const list of open) if (isBefore(list.page[list.at]!, first.page[first.at]!)) first = list;
      merged.push(first.page[first.at]!);
      first.at += 1;
      isOver = first.at === first.page.length;
      if (isOver) await refill(first);
    }
    yield merged;
  }
}

/** The script that submits a task counts it in the budget of its root. */
function joinBudgetStores(stores: readonly BudgetStore[]): BudgetStore {
  const router = new PartitionRouter(stores);
  return {
    open: async (root, ...args) => router.of(root).open(root, ...args),
    raise: async (root, ...args) => router.of(root).raise(root, ...args),
    refuse: async (root, ...args) => router.of(root).refuse(root, ...args),
    ask: async (root, ...args) => router.of(root).ask(root, ...args),
    reserve: async (root, ...args) => router.of(root).reserve(root, ...args),
    release: async (root, ...args) => router.of(root).release(root, ...args),
    reservations: async (root, ...args) => router.of(root).reservations(root, ...args),
    descend: async (root, ...args) => router.of(root).descend(root, ...args),
    spend: async (charge, settles) => router.of(charge.root).spend(charge, settles),
    spendOfTenant: (...args) => router.first.spendOfTenant(...args),
    stopTenant: (...args) => router.first.stopTenant(...args),
    stoppedTenants: (limit) => router.first.stoppedTenants(limit),
    requireTenants: () => router.first.requireTenants(),
    renewTenant: (tenant) => router.first.renewTenant(tenant),
    restoreTenant: (...args) => router.first.restoreTenant(...args),
    forgetTenant: (tenant) => router.first.forgetTenant(tenant),
    restore: async (root, record) => router.of(root).restore(root, record),
    closeCharges: async (root, ...args) => router.of(root).closeCharges(root, ...args),
    find: async (root) => router.of(root).find(root),
  };
}

/** A charge is recorded in the partition of its root. */
function joinCostStores(stores: readonly CostStore[]): CostStore {
  const router = new PartitionRouter(stores);
  return {
    ofTasks: async (root, tasks) => router.of(root).ofTasks(root, tasks),
    ofSteps: async (root) => router.of(root).ofSteps(root),
    ofRoot: async (root) => router.of(root).ofRoot(root),
    ofDay: async (...args) => (await router.all((store) => store.ofDay(...args))).flat(),
  };
}

function joinOutputStores(stores: readonly OutputStore[]): OutputStore {
  const router = new PartitionRouter(stores);
  return {
    write: async (write) => router.of(write.id).write(write),
    segments: async (id) => router.of(id).segments(id),
    read: async (query) => (stores[query.partition] ?? router.first).read(query),
    takeUnmerged: async (ageMs) => (await router.available((store) => store.takeUnmerged(ageMs))).flat(),
    merge: async (unmerged, replacements) => router.of(unmerged.id).merge(unmerged, replacements),
    sweep: async (...terms) => (await router.available((store) => store.sweep(...terms))).includes(true),
    review: (...terms) => concatenate(stores, (store) => store.review(...terms)),
    async onChange(listener) {
      // Readers poll a partition that is unavailable now.
      const offs = await router.available((store) => store.onChange(listener));
      return () => {
        for (const off of offs) off();
      };
    },
  };
}

function joinOverviewStores(stores: readonly OverviewStore[]): OverviewStore {
  const router = new PartitionRouter(stores);
  return {
    server: () => router.first.server(),
    nodes: async () => (await router.available((store) => store.nodes())).flat(),
    async refuseNewWork(cause, ms) {
      await router.available((store) => store.refuseNewWork(cause, ms));
    },
    async memory(partition) {
      if (partition !== undefined) return stores[partition]?.memory();
      const all = await router.available(async (store) => {
        const memory = await store.memory();
        return memory === undefined ? [] : [{ ...memory, partition: stores.indexOf(store) }];
      });
      return all.flat().sort((a, b) => fractionOf(b) - fractionOf(a))[0];
    },
    recordMemory: async (limit) => (await router.available((store) => store.recordMemory(limit))).includes(true),
    lastLoss: async () => Math.max(0, ...(await router.available((store) => store.lastLoss()))),
    hasDatabase: () => router.first.hasDatabase(),
    managerSettings: () => router.first.managerSettings(),
    setManagerSettings: (settings) => router.first.setManagerSettings(settings),
    keyLabel: (id) => router.first.keyLabel(id),
    async countDeferred() {
      const answers = await router.all((store) => store.countDeferred());
      return {
        groups: joinGroups(answers.flatMap(({ groups }) => groups)),
        retrying: answers.flatMap(({ retrying }) => retrying),
        isMore: answers.some(({ isMore }) => isMore),
      };
    },
    crashing: async (...args) => (await router.all((store) => store.crashing(...args))).flat(),
    async running(...args) {
      const all = await router.all((store) => store.running(...args));
      return {
        counts: addCounts(all.map(({ counts }) => counts)),
        held: addCounts(all.map(({ held }) => held)),
        quiet: all.flatMap(({ quiet }) => quiet),
      };
    },
    reservedSlots: async (capability) => addCounts(await router.all((store) => store.reservedSlots(capability))),
    countApprovals: async () => sum(await router.all((store) => store.countApprovals())),
    async newestLetters(limit) {
      const letters = (await router.all((store) => store.newestLetters(limit))).flat();
      return letters.sort((a, b) => b.diedAt - a.diedAt).slice(0, limit);
    },
  };
}

function joinAuditStores(stores: readonly AuditStore[]): AuditStore {
  const router = new PartitionRouter(stores);
  return {
    subjects: (run) =>
      run === undefined ? concatenate(stores, (store) => store.subjects()) : router.of(run).subjects(run),
    readTasks: (subjects, again) =>
      router.split(
        subjects,
        ({ task }) => task,
        (store, some) => store.readTasks(some, again),
      ),
    readRun: async (run) => router.of(run).readRun(run),
    unclaimed: () => concatenate(stores, (store) => store.unclaimed()),
    now: () => router.first.now(),
  };
}

async function* concatenate<Store, Item>(
  stores: readonly Store[],
  read: (store: Store) => AsyncIterable<Item>,
): AsyncGenerator<Item> {
  for (const store of stores) yield* read(store);
}
