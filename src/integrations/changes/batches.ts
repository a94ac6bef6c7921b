// Divides a stream of records among sandboxes, so that memory does not grow with their number.
import type { ExportedWorkflow } from '../../core/adapter/trials.js';

const MAX_BATCH_CHARACTERS = 16 * 1024 * 1024;

/** An id occurs once in a batch, since a sandbox runs a record under its id. Joined exports may repeat one. */
export async function* batchesOf(
  records: AsyncIterable<ExportedWorkflow>,
  size: number,
): AsyncIterable<readonly ExportedWorkflow[]> {
  let [batch, characters] = [new Map<string, ExportedWorkflow>(), 0];
  for await (const record of records) {
    if (batch.size === size || characters > MAX_BATCH_CHARACTERS || batch.has(record.id)) {
      yield [...batch.values()];
      [batch, characters] = [new Map(), 0];
    }
    batch.set(record.id, record);
    characters += JSON.stringify(record).length;
  }
  if (batch.size > 0) yield [...batch.values()];
}
