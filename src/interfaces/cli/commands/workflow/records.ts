// Opens the source of workflow records that the options of change-definitions.ts and the settings select.
import { InvalidInput, StoreUnreachable } from '../../../../base/errors/errors.js';
import { TemporaryFile } from '../../../../base/files/temporary-file.js';
import { fromEnvironment, loadConfig } from '../../../../base/process/config.js';
import { redactUrl } from '../../../../base/redis/address.js';
import { exportedRecords, fileRecords } from '../../../../core/workflows/histories/file-records.js';
import type { RecordQuery, RecordSource } from '../../../../core/workflows/histories/record.js';
import { readName, readTaskId, readTenant } from '../../input/option-values.js';
import { type Options, text } from '../../program/command.js';

export interface OpenRecords {
  readonly source: RecordSource;
  /** For messages, such as 'the API at https://muster.example'. It has no credentials. */
  readonly description: string;
  close(): Promise<void>;
}

/** The conditions of --type, --tenant and --id. Those that are not given are absent. */
export function recordQueryOf(options: Options): Pick<RecordQuery, 'types' | 'tenant' | 'ids'> {
  const types = (options.type as string[] | undefined)?.map((type) => readName(type, '--type'));
  const ids = (options.id as string[] | undefined)?.map(readTaskId);
  const tenant = readTenant(text(options, 'tenant'));
  return { ...(types && { types }), ...(ids && { ids }), ...(tenant !== undefined && { tenant }) };
}

/** Code that is deployed under the name of a release receives the work that is pinned to it. */
export const releaseOf = (options: Options): string | undefined =>
  text(options, 'release') ?? fromEnvironment('MUSTER_RELEASE');

/** The first of: --from, --api, REDIS_URL, MUSTER_API_URL, and the servers of `muster up`. The caller applies recordQueryOf(). */
export async function openRecords(options: Options): Promise<OpenRecords> {
  const [from, api] = [text(options, 'from'), text(options, 'api')];
  if (from !== undefined && api !== undefined) throw InvalidInput('The source', 'give either --from or --api');
  if (from === '-') return openStdin();
  if (from !== undefined) return { source: fileRecords(from), description: from, close: async () => undefined };

  const config = loadConfig(undefined, undefined, { allowsRedisOnly: true });
  const { REDIS_URL } = config;
  const isRedisGiven = REDIS_URL !== undefined && config.source !== 'file';
  const url = api ?? (isRedisGiven ? undefined : fromEnvironment('MUSTER_API_URL'));
  if (url !== undefined) {
    const { apiRecords } = await import('./api-records.js');
    const source = apiRecords(url.trim(), fromEnvironment('MUSTER_API_KEY')?.trim(), config);
    return { source, description: `the API at ${url.trim()}`, close: async () => undefined };
  }
  if (REDIS_URL === undefined)
    throw StoreUnreachable(
      'There are no workflows to read: neither REDIS_URL nor MUSTER_API_URL is set, and there is no .muster/env.json in this folder or above',
      "set one of them, run 'muster up' in this folder, or read an export with --from FILE",
    );
  const { openReadOnlyStores } = await import('../../runtime/connections.js');
  const { storedRecords } = await import('../../../../core/workflows/histories/stored-records.js');
  const stores = await openReadOnlyStores(config, REDIS_URL);
  const description = `${redactUrl(REDIS_URL)}${config.MUSTER_POSTGRES_URL === undefined ? '' : ' and PostgreSQL'}`;
  return { source: storedRecords(stores, { config }), description, close: stores.close };
}

/** Keeps a copy, because a source may be read more than once. */
async function openStdin(): Promise<OpenRecords> {
  const copy = new TemporaryFile();
  for await (const chunk of process.stdin) copy.append(Buffer.from(chunk));
  const source = exportedRecords(() => [{ name: 'stdin', chunks: copy.chunks() }]);
  return { source, description: 'stdin', close: async () => copy.close() };
}
