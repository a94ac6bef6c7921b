// A new kind of configuration must be declared in kinds.ts. It shows as an operation by which an operator sets something,
// or as a Redis key that stays until somebody removes it.
import { KEYS } from '../../../../src/app/catalog.js';
import { FEATURES, operationsOf } from '../../../../src/interfaces/operations/catalog.js';
import { KINDS } from '../../../../src/modules/storage/configuration/kinds.js';
import type { Kind } from '../../../../src/modules/storage/configuration/store.js';

/** The kind that each operation sets, or why it sets none. */
const OPERATIONS: Record<string, Kind | `no: ${string}`> = {
  putSchedule: 'schedule',
  pauseSchedule: 'schedule',
  setTrigger: 'trigger',
  setNotificationRule: 'notification',
  pauseQueue: 'pause',
  setCap: 'cap',
  openBreaker: 'breaker',
  setLimit: 'limit',
  pauseLimit: 'limit-pause',
  allowRisk: 'risk-rule',
  setRouting: 'routing-mode',
  drainAgent: "no: it ends with the agent's process",
  pauseWorkflow: 'no: it is part of the history',
};

const OTHER_KEYS = {
  fallen: 'part of a task',
  letter: 'an index of RabbitMQ',
  triggerLog: 'a log',
  erasedEvents: 'written by an erasure, which can be repeated',
  erased: 'written by an erasure, which can be repeated',
  tenantsRequired: 'the next check of a tenant writes it again',
  blobLocation: 'managers derive it from MUSTER_BLOBS',
};

it('declares what every operation of an operator sets', () => {
  const setting = FEATURES.flatMap(operationsOf).filter(
    ({ role, path }) => ['operator', 'admin'].includes(role) && /^PUT |\/(pause|open|drain|disable)$/.test(path),
  );
  expect(setting.map(({ id }) => id).sort()).toEqual(Object.keys(OPERATIONS).sort());
});

it('declares every Redis key that stays until somebody removes it', () => {
  const declared = new Set<string>([...Object.values(KINDS).flatMap(({ keys }) => keys), ...Object.keys(OTHER_KEYS)]);
  const lasting = Object.entries(KEYS).filter(([, { description }]) =>
    /until it is (re[a-z]+|cleared)|permanent|revoked|an operator/.test(description),
  );
  expect(lasting.length).toBeGreaterThan(5);
  expect(lasting.map(([name]) => name).filter((name) => !declared.has(name))).toEqual([]);
});
