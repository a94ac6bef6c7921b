// Reads workflow records through the HTTP API.
import { InvalidInput, StoreUnreachable } from '../../../../base/errors/errors.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { readJson } from '../../../../base/json/parse.js';
import { whyUnreachable } from '../../../../base/net/unreachable.js';
import { type Config, refusePlaintext } from '../../../../base/process/config.js';
import { exportedRecords } from '../../../../core/workflows/histories/file-records.js';
import type { RecordQuery, RecordSource } from '../../../../core/workflows/histories/record.js';

/** The API accepts a parameter at most this often. */
const MAX_VALUES = 100;

export function apiRecords(url: string, key: string | undefined, config: Config): RecordSource {
  // The message does not repeat the address, which may have a password.
  if (!/^https?:\/\/[^@?#]+$/.test(url) || !URL.canParse(url))
    throw InvalidInput('The address of the API', 'it must be an http:// or https:// URL without a login or query');
  refusePlaintext('The address of the API', url, config);
  if (key !== undefined && !/^[!-~]*$/.test(key))
    throw InvalidInput('MUSTER_API_KEY', 'it has a space or a character that no key has');
  const headers: Record<string, string> = key ? { authorization: `Bearer ${key}` } : {};
  async function* download(query: RecordQuery): AsyncGenerator<Uint8Array> {
    const address = `${url.replace(/(\/api\/v1)?\/*$/, '')}/api/v1/workflow-export?${searchOf(query)}`;
    try {
      const response = await fetch(address, { headers, redirect: 'manual' });
      if (!response.ok) throw await refusalOf(url, response);
      yield* response.body ?? [];
    } catch (error) {
      if (error instanceof MusterError) throw error;
      const cause = (error as Error).cause ?? error;
      throw StoreUnreachable(
        `The API at ${url} cannot be read: ${whyUnreachable(cause) ?? errorMessage(cause)}`,
        'check the address and the log of the API, and try again',
        { cause },
      );
    }
  }
  return exportedRecords((query) => [{ name: `The response of ${url}`, chunks: download(query) }]);
}

/** It may select more than the query, which the reader of the export applies again. */
function searchOf({ types = [], phases = [], ids = [], tenant, last, subtasks }: RecordQuery): URLSearchParams {
  const search = new URLSearchParams();
  for (const [name, values] of Object.entries({ type: types, phase: phases, id: ids }))
    if (values.length <= MAX_VALUES) for (const value of values) search.append(name, value);
  if (tenant !== undefined) search.set('tenant', tenant);
  if (last !== undefined && Math.max(types.length, ids.length) <= MAX_VALUES) search.set('last', String(last));
  if (subtasks === false) search.set('subtasks', 'false');
  return search;
}

async function refusalOf(url: string, response: Response): Promise<MusterError> {
  const { status } = response;
  const read = readJson(await response.text());
  const { code, detail } = Object('value' in read ? read.value : undefined);
  if (status === 404 || typeof code !== 'string' || typeof detail !== 'string')
    return StoreUnreachable(
      `${url} responded with status ${status} instead of an export`,
      'check that it is the address of a Muster API, and upgrade the API if it is older than this command',
    );
  const next = status === 401 ? " Next: set MUSTER_API_KEY to a key with the role 'viewer'." : '';
  return new MusterError(code, { status, retryable: status >= 500 }, `The API at ${url} refused: ${detail}${next}`);
}
