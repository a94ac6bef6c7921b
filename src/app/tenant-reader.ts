// The stores as an HTTP or MCP agent reads them while it works for a tenant: by the names that its writes have used.
import { overlay } from '../base/overlay.js';
import type { CallerContext } from '../core/context/caller-context.js';
import { isForeign, requireOwn, storedName } from '../core/queue/submit/tenant-names.js';
import { ownerOf, storedTriggerName } from '../modules/automation/triggers/owner.js';
import type { StoreReader } from './stores.js';

export function tenantReader(stores: StoreReader, caller: CallerContext): StoreReader {
  if (caller.tenant === undefined) return stores;
  const { schedules, sessions, threads, triggers, votes, workflows } = stores;
  const session = (id: string) => storedName('session', id, caller, (stored) => sessions.ownerOf(stored));
  const schedule = (name: string) =>
    storedName('schedule', name, caller, async (stored) => (await schedules.find(stored))?.spec.task);
  const trigger = (name: string) => storedTriggerName(triggers, name, caller);
  return {
    ...stores,
    schedules: overlay(schedules, {
      find: async (name) => schedules.find(await schedule(name)),
      list: async () => (await schedules.list()).filter(({ spec }) => !isForeign(spec.task, caller)),
    }),
    sessions: overlay(sessions, {
      find: async (id) => sessions.find(await session(id)),
      markOf: async (id) => sessions.markOf(await session(id)),
      findings: async (id, read) => sessions.findings(await session(id), read),
      actions: async (id, read) => sessions.actions(await session(id), read),
    }),
    threads: overlay(threads, {
      find: async (id) => requireOwn('thread', id, await threads.find(id), caller),
      async list(query) {
        const page = await threads.list(query);
        return { ...page, threads: caller.visible(page.threads) };
      },
    }),
    triggers: overlay(triggers, {
      find: async (name) => triggers.find(await trigger(name)),
      deliveries: async (name) => caller.visible(await triggers.deliveries(await trigger(name))),
      list: async () => (await triggers.list()).filter(({ spec }) => !isForeign(ownerOf(spec), caller)),
    }),
    votes: overlay(votes, { find: async (id) => requireOwn('vote', id, await votes.find(id), caller) }),
    workflows: overlay(workflows, { find: async (id) => requireOwn('workflow', id, await workflows.find(id), caller) }),
  };
}
