// How a person sets, removes and reads each kind of configuration. A value is a small number.

import type { Client } from '../../../../src/app/client/client.js';
import { breakerRules } from '../../../../src/base/process/config.js';
import type { KeyRecord, KeyStore } from '../../../../src/core/access/store.js';
import type { Kind } from '../../../../src/modules/storage/configuration/store.js';
import { removeTenant } from '../../../../src/modules/tenancy/tenants/remove.js';
import { eventually } from '../../../support/eventually.js';

export interface Operator {
  readonly client: Client;
  readonly keys: KeyStore;
}

interface Driver {
  set(by: Operator, name: string, value: number): Promise<unknown>;
  /** Only for an item that is set. */
  remove(by: Operator, name: string): Promise<unknown>;
  read(by: Operator, name: string): Promise<number | undefined>;
}

const HOUR_MS = 3_600_000;
const portsOf = ({ client }: Operator) => client.instance.ports;
const numberOf = (text: string | undefined): number | undefined => (text === undefined ? undefined : Number(text));
const periodOf = (name: string) => (name === 'a' ? 'tasksMs' : 'journalMs');
const keyOf = (id: string, value: number): KeyRecord => ({
  id,
  label: String(value),
  role: 'operator',
  digest: 'digest',
  created_at: '2026-01-01T00:00:00.000Z',
  created_by: 'ann',
});

export const DRIVERS: Readonly<Record<Kind, Driver>> = {
  key: {
    // A replacement is refused if it has first restored another key than the one that was found.
    set: ({ keys }, id, value) => eventually(async () => keys.replace(await keys.find(id), keyOf(id, value)), Boolean),
    remove: ({ keys }, id) =>
      eventually(async () => {
        const key = await keys.find(id);
        return key !== undefined && keys.replace(key, { ...key, revoked_at: key.created_at });
      }, Boolean),
    async read({ keys }, id) {
      const key = await keys.find(id);
      return key?.revoked_at === undefined ? numberOf(key?.label) : undefined;
    },
  },
  tenant: {
    async set({ client }, name, usd) {
      const exists = (await client.instance.ports.tenants.find(name)) !== undefined;
      return exists ? client.tenants.set(name, { budget: { usd } }) : client.tenants.create({ name, budget: { usd } });
    },
    remove: ({ client }, name) => removeTenant(client.instance, name),
    read: async (by, name) => (await portsOf(by).tenants.find(name))?.budget.usd,
  },
  trigger: {
    set: ({ client }, name, value) =>
      client.triggers.set(
        { name, when: { webhook: 'github', secret_env: 'MUSTER_SECRET_HOOK' }, task: { capability: 'triage' } },
        String(value),
      ),
    remove: ({ client }, name) => client.triggers.remove(name),
    read: async (by, name) => numberOf((await portsOf(by).triggers.find(name))?.setBy),
  },
  notification: {
    set: ({ client }, name, value) =>
      client.notifications.set({ name, on: ['approval.requested'], url_env: 'MUSTER_SECRET_RECEIVER' }, String(value)),
    remove: ({ client }, name) => client.notifications.remove(name),
    read: async (by, name) => numberOf((await portsOf(by).notifications.find(name))?.setBy),
  },
  'risk-rule': {
    set: (by, capability, value) =>
      portsOf(by).risks.set(capability, {
        capability,
        threshold: 0.5,
        min: 0,
        max: 1,
        set_by: String(value),
        set_at: '',
        succeeded: 0,
        failed: 0,
      }),
    remove: (by, name) => portsOf(by).risks.set(name, undefined),
    read: async (by, name) => numberOf((await portsOf(by).risks.rule(name))?.set_by),
  },
  cap: {
    set: (by, name, value) => portsOf(by).tasks.setCap(name, value),
    remove: (by, name) => portsOf(by).tasks.setCap(name, undefined),
    read: async (by, name) => (await portsOf(by).tasks.caps()).find((cap) => cap.name === name)?.max,
  },
  'routing-mode': {
    set: (by, name, value) => portsOf(by).routing.setMode(name, { mode: 'off', by: String(value) }),
    remove: (by, name) => portsOf(by).routing.setMode(name, undefined),
    read: async (by, name) => numberOf((await portsOf(by).routing.modes()).get(name)?.by),
  },
  schedule: {
    set: ({ client }, name, value) =>
      client.schedules.add({ name, every_ms: value * HOUR_MS, task: { capability: 'report' } }, { replace: true }),
    remove: ({ client }, name) => client.schedules.remove(name),
    async read(by, name) {
      const found = (await portsOf(by).schedules.list()).find(({ spec }) => spec.name === name);
      return found && found.spec.every_ms! / HOUR_MS;
    },
  },
  limit: {
    set: ({ client }, name, value) => client.limits.set(name, { concurrency: value }),
    remove: ({ client }, name) => client.limits.clear(name),
    read: async (by, name) =>
      (await portsOf(by).limits.list()).find(({ key }) => key === name)?.definition?.concurrency,
  },
  'limit-pause': {
    // Values increase, since a pause is never shortened.
    set: (by, name, value) => portsOf(by).limits.pause(name, value * HOUR_MS),
    remove: (by, name) => portsOf(by).limits.resume(name),
    async read(by, name) {
      const ms = (await portsOf(by).limits.find(name))?.pausedMs;
      return ms && Math.round(ms / HOUR_MS);
    },
  },
  pause: {
    set: (by, name, value) => portsOf(by).agents.setPaused(name, true, { reason: String(value) }),
    remove: (by, name) => portsOf(by).agents.setPaused(name, false),
    read: async (by, name) => numberOf((await portsOf(by).agents.pauses()).get(name)?.reason),
  },
  retention: {
    set: (by, name, value) => portsOf(by).retention.save(periodOf(name), value),
    remove: (by, name) => portsOf(by).retention.save(periodOf(name), undefined),
    async read(by, name) {
      await portsOf(by).retention.policy();
      return (await portsOf(by).retention.saved())[periodOf(name)];
    },
  },
  release: {
    set: (by, name, value) => portsOf(by).releases.promote(name, 10, String(value)),
    remove: (by, name) => portsOf(by).releases.remove(name),
    read: async (by, name) => numberOf((await portsOf(by).releases.all()).find((one) => one.name === name)?.note),
  },
  breaker: {
    set: (by, name, value) =>
      portsOf(by).breakers.open(name, {
        by: 'ann',
        reason: String(value),
        rules: breakerRules(by.client.instance.config),
      }),
    remove: (by, name) => portsOf(by).breakers.close(name, { by: 'ann', reason: '' }),
    async read(by, name) {
      const state = (await portsOf(by).breakers.list()).find((one) => one.name === name)?.state;
      return state?.state === 'open' ? numberOf(state.reason) : undefined;
    },
  },
};
