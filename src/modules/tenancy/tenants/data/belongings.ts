// What is stored for a task outside its record: its workflow history, its graph checkpoints and its blobs.

import { isUtf8 } from 'node:buffer';
import { errorMessage, errorRecord } from '../../../../base/errors/record.js';
import { readJson } from '../../../../base/json/parse.js';
import { splitTaskId } from '../../../../base/names.js';
import { BLOB_KEY, type BlobRef, blobRef, rootOfBlob } from '../../../../core/data/blobs/contract.js';
import { BlobNotOwned } from '../../../../core/data/blobs/errors.js';
import { givenName, tenantPrefix } from '../../../../integrations/langgraph/graphs/names.js';
import type { CheckpointName, GraphStore, StoredCheckpoint } from '../../../../integrations/langgraph/graphs/store.js';
import type { TenantHost } from '../ports.js';
import type { TenantVisit, Visit } from './visit.js';

const PAGE = 200;

/** The lines of a task's workflow history and graph checkpoints. */
export async function* historyLines({ ports }: TenantHost, task: string): AsyncGenerator<object> {
  const { workflows, graphs } = ports;
  const workflow = await workflows.find(task);
  if (workflow !== undefined) {
    const { type, status, state, startedAt } = workflow;
    yield { kind: 'workflow', task, type, status, state, started_at: new Date(startedAt).toISOString() };
    let page = await workflows.log(task, 0, PAGE);
    for (; page.length > 0; page = await workflows.log(task, page.at(-1)!.number, PAGE))
      for (const { number, at, text } of page)
        yield { kind: 'history', task, number, at: new Date(at).toISOString(), entry: JSON.parse(text) };
  }
  for await (const checkpoint of checkpointsOf(graphs, task)) yield { kind: 'checkpoint', task, checkpoint };
}

async function* checkpointsOf(graphs: GraphStore, thread: string): AsyncGenerator<StoredCheckpoint> {
  for (let after: CheckpointName | undefined, size = PAGE; size === PAGE;) {
    const names = await graphs.list(thread, { after, limit: PAGE });
    [after, size] = [names.at(-1), names.length];
    for (const { namespace, id } of names) {
      const checkpoint = await graphs.find(thread, namespace, id);
      if (checkpoint !== undefined) yield checkpoint;
    }
  }
}

/** Visits the threads of graphs that the tenant's programs have named. */
export async function visitGraphThreads({ instance, tenant, found }: TenantVisit): Promise<void> {
  const { graphs } = instance.ports;
  const threads = new Set<string>();
  for await (const page of graphs.startingWith(tenantPrefix(tenant))) for (const thread of page) threads.add(thread);
  // At level 0.2 a thread keeps its name, and its checkpoints name the tenant.
  for (let offset = 0, size = PAGE; size === PAGE; offset += PAGE) {
    const page = await graphs.threads(offset, PAGE);
    size = page.length;
    for (const thread of page.filter((name) => name === givenName(name))) {
      const read = readJson((await graphs.find(thread, ''))?.text ?? '');
      if ('value' in read && Object(read.value).tenant === tenant) threads.add(thread);
    }
  }
  for (const thread of threads)
    await found('graph_threads', {
      count: 1,
      async *lines() {
        for await (const checkpoint of checkpointsOf(graphs, thread))
          yield { kind: 'checkpoint', checkpoint: { ...checkpoint, thread: givenName(thread) } };
      },
      erase: () => graphs.delete(thread),
    });
}

/** Visits the workflows without a task that the tenant's work has created. */
export async function visitPlainWorkflows({ instance, tenant, found }: TenantVisit): Promise<void> {
  const { workflows } = instance.ports;
  for (
    let page = await workflows.list({ limit: PAGE });
    ;
    page = await workflows.list({ after: page.next, limit: PAGE })
  ) {
    for (const { id } of page.found.filter((one) => one.tenant === tenant))
      await found('histories', {
        count: 1,
        lines: () => historyLines(instance, id),
        erase: () => workflows.delete(id),
      });
    if (page.next === undefined) return;
  }
}

export async function deleteHistory({ ports }: TenantHost, task: string): Promise<void> {
  await ports.graphs.delete(task);
  await ports.workflows.delete(task);
}

/** The references to blobs anywhere in a JSON value. */
export function* refsIn(value: unknown): Generator<BlobRef> {
  if (typeof value !== 'object' || value === null) return;
  const ref = 'blob' in value ? blobRef.safeParse(value).data : undefined;
  if (ref !== undefined) yield ref;
  else for (const inner of Object.values(value)) yield* refsIn(inner);
}

/** A task may have been given a reference to any blob. Only those in the folders of `roots` are its own. */
export const isBelow = (blob: string, roots: readonly string[]): boolean =>
  BLOB_KEY.test(blob) && roots.some((root) => splitTaskId(root).run === rootOfBlob({ blob }));

/** Follows each line with the content of the blobs that it is the first to refer to. */
export async function* withBlobs(
  { instance, problem, shown = (line) => line }: Visit,
  roots: readonly string[],
  lines: Iterable<object> | AsyncIterable<object>,
): AsyncGenerator<object> {
  const seen = new Set<string>();
  for await (const line of lines) {
    yield line;
    for (const ref of refsIn(shown(line))) {
      const { blob } = ref;
      if (seen.has(blob) || !isBelow(blob, roots)) continue;
      seen.add(blob);
      try {
        let offset = 0;
        for await (const chunk of await instance.blobs.stream(ref)) {
          const encoding = isUtf8(chunk) ? 'utf8' : 'base64';
          yield { kind: 'blob', blob, offset, encoding, data: Buffer.from(chunk).toString(encoding) };
          offset += chunk.length;
        }
      } catch (error) {
        if (!['BLOB_MISSING', 'BLOB_CORRUPT'].includes(errorRecord(error).code)) throw error;
        problem({ what: errorMessage(error), next: 'Restore the blob from a backup, and repeat the export' });
      }
    }
  }
}

/** Visits the blobs that are listed under these roots, as far as `isOwn` accepts them. */
export async function visitBlobs(
  { instance, data, found }: Visit,
  roots: readonly string[],
  isOwn: (blob: string, root: string) => boolean = () => true,
): Promise<void> {
  if ((await instance.ports.blobIndex.location()) === undefined) return;
  for (const root of new Set(roots)) {
    // Agents can write to the index, so an entry may name any file.
    const blobs = (await data[0].blobs(root)).filter((blob) => isBelow(blob, [root]) && isOwn(blob, root));
    if (blobs.length === 0) continue;
    const erase = async (): Promise<void> => {
      const owned = await instance.blobs.owned();
      for (const blob of blobs) {
        if (owned === undefined || !blob.startsWith(`${owned.location.id}/`)) throw BlobNotOwned(blob);
        await owned.store.delete(blob);
        await instance.ports.blobIndex.remove(root, [blob]);
      }
    };
    await found('blobs', { count: blobs.length, erase });
  }
}
