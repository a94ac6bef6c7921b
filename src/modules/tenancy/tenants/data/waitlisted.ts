// Reads the published tasks of a tenant that a cap keeps in RabbitMQ.

import { TemporaryFile } from '../../../../base/files/temporary-file.js';
import { HeldWaitlists, type Waitlisted } from '../../../../core/policies/backlog/waitlist/held.js';
import { graphOf } from '../../../../core/queue/submit/prepare.js';
import type { TenantVisit } from './visit.js';

const BATCH_SIZE = 50;

/** No task of these waitlists starts until this has resolved. */
export async function readWaitlisted(
  { instance, tenant, problem }: TenantVisit,
  onBatch: (own: readonly Waitlisted[], waitlists: HeldWaitlists) => Promise<void> | void,
): Promise<void> {
  const waitlists = await HeldWaitlists.open(instance, { tenant });
  try {
    for await (const { found } of waitlists.matches(BATCH_SIZE)) await onBatch(found, waitlists);
    const missed = await waitlists.missed();
    if (missed > 0)
      problem({
        what: `${missed} published tasks that a cap keeps in RabbitMQ could not be read, and may belong to the tenant`,
        next: 'Repeat this with the RabbitMQ login of a manager',
      });
  } finally {
    waitlists.close();
  }
}

/** The lines pass through a file, so that a slow reader of the export does not keep the tasks from starting. */
export async function exportWaitlisted(visit: TenantVisit): Promise<void> {
  let file: TemporaryFile | undefined;
  const batches: { readonly position: number; readonly length: number }[] = [];
  try {
    await readWaitlisted(visit, (own) => {
      if (own.length === 0) return;
      const bytes = Buffer.from(JSON.stringify(own.flatMap(linesOf)));
      file ??= new TemporaryFile();
      batches.push({ position: file.append(bytes), length: bytes.length });
    });
    for (const { position, length } of batches) {
      const lines = JSON.parse(file!.read(position, length).toString()) as object[];
      await visit.found('messages', { count: lines.length, lines: () => lines });
    }
  } finally {
    file?.close();
  }
}

/** Omits the tasks of a run that belong to other tenants. */
function linesOf({ entry, outlines }: Waitlisted): object[] {
  const bodies: ReadonlyMap<string, object> =
    'task' in entry
      ? new Map([[entry.task.id, entry.task.message]])
      : new Map(graphOf(entry.run).keyed.map((task) => [`${outlines[0]!.root}.${task.key}`, task]));
  return outlines.map(({ id, submitted_at }) => ({ kind: 'waitlisted', task: id, submitted_at, body: bodies.get(id) }));
}
