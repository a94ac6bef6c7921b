// Operations on the caps of backlogs.

import { z } from 'zod';
import type { NameRange } from '../../base/name-range.js';
import { name } from '../../base/names.js';
import { pageInStore, pageQuery } from '../../base/paging.js';
import { gives, page } from '../../base/validation/named-schemas.js';
import { subjectOf } from '../../core/policies/backlog/caps.js';
import type { BacklogStore } from '../../core/policies/backlog/store.js';
import { totalsByCap } from '../../core/policies/backlog/waitlist/store.js';
import { tenantName } from '../../core/ports/tenants/contract.js';
import { sdkOperation } from './definition.js';
import type { Change } from './journaled.js';

function isCapName(text: string): boolean {
  const subject = subjectOf(text);
  if ('tenant' in subject) return tenantName.safeParse(subject.tenant).success;
  return text.startsWith('capability:') && name.safeParse(subject.capability).success;
}

const capName = z
  .string()
  .refine(isCapName, "must be 'capability:NAME' or 'tenant:NAME'")
  .meta({ description: '`capability:<name>` or `tenant:<name>`.' });
const max = z.int().min(1).meta({ description: 'The number of waiting tasks from which new work is refused.' });
const params = z.strictObject({ name: capName });

const cap = gives(
  'BacklogCap',
  z.strictObject({
    name: capName,
    max,
    waiting: z.int().meta({ description: 'The tasks that count towards it, in the partition that has the most.' }),
    waitlisted: z.int().optional().meta({ description: 'The published tasks that wait in RabbitMQ for room, if any.' }),
    waitlisted_runs: z.int().optional().meta({ description: 'The published runs that wait in RabbitMQ, if any.' }),
  }),
);

export async function readCaps(
  tasks: Pick<BacklogStore, 'capStates' | 'waitlists'>,
  range?: NameRange,
): Promise<z.output<typeof cap>[]> {
  const [states, waitlisted] = await Promise.all([tasks.capStates(range), tasks.waitlists().then(totalsByCap)]);
  return states.map((state) => {
    const { tasks = 0, runs = 0 } = waitlisted.get(state.name) ?? {};
    return { ...state, ...(tasks > 0 && { waitlisted: tasks }), ...(runs > 0 && { waitlisted_runs: runs }) };
  });
}

const changed = (action: string, object: string): Change => ({
  action,
  object,
  state: async ({ tasks }) => ({ max: (await tasks.caps(object))[0]?.max ?? null }),
});

export const listCaps = sdkOperation({
  id: 'listCaps',
  path: 'GET /api/v1/caps',
  command: 'queue caps',
  role: 'viewer',
  summary: 'List the caps on backlogs',
  input: z.strictObject(pageQuery),
  output: page('BacklogCapPage', cap),
  answer: 'A page of caps, sorted by name.',
  run: async ({ client }, at) =>
    pageInStore(
      'caps',
      (range) => readCaps(client.instance.ports.tasks, range),
      (one) => one.name,
      at,
    ),
});

export const setCap = sdkOperation({
  id: 'setCap',
  path: 'PUT /api/v1/caps/{name}',
  command: 'queue cap',
  role: 'operator',
  summary: 'Refuse new work while a capability or a tenant has this many waiting tasks',
  params,
  input: z.strictObject({ max }),
  output: cap,
  answer: 'The cap applies.',
  changes: ({ name }) => changed('queue.cap', name),
  async run({ client }, { name, max }) {
    const { tasks } = client.instance.ports;
    await tasks.setCap(name, max);
    return { name, max, waiting: (await tasks.capStates(name))[0]?.waiting ?? 0 };
  },
});

export const removeCap = sdkOperation({
  id: 'removeCap',
  path: 'DELETE /api/v1/caps/{name}',
  command: 'queue uncap',
  role: 'operator',
  summary: 'Remove a cap on a backlog',
  params,
  output: gives('BacklogCapRemoval', z.strictObject({ name: capName, existed: z.boolean() })),
  answer: 'The backlog has no cap.',
  changes: ({ name }) => changed('queue.uncap', name),
  async run({ client }, { name }) {
    const { tasks } = client.instance.ports;
    const existed = (await tasks.caps(name)).length > 0;
    await tasks.setCap(name, undefined);
    return { name, existed };
  },
});
