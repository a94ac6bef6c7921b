// Streams a response as NDJSON, one JSON document per line, without buffering all of it.
import { PassThrough, type Readable } from 'node:stream';
import { Closed } from '../../base/errors/errors.js';
import type { Principal } from '../../core/access/contract.js';
import { projectErrors } from '../../core/data/output/projections.js';

/**
 * Streams the objects that `produce` writes, with backpressure. If `produce` throws, the connection is aborted so that
 * the client cannot mistake a partial response for a complete one.
 */
export function ndjsonStream(
  reader: Principal,
  produce: (write: (line: object) => Promise<void>) => Promise<void>,
): Readable {
  const stream = new PassThrough();
  const write = async (line: object): Promise<void> => {
    if (stream.destroyed) throw Closed('The client connection');
    if (stream.write(`${JSON.stringify(projectErrors(reader, line))}\n`)) return;
    await new Promise<void>((resolve) => {
      const resume = (): void => {
        stream.off('drain', resume).off('close', resume);
        resolve();
      };
      stream.on('drain', resume).on('close', resume);
    });
  };
  produce(write).then(
    () => stream.end(),
    (error) => stream.destroy(error),
  );
  return stream;
}
