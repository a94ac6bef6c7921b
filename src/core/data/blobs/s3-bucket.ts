// Signed requests to one bucket, with timeouts and retries.
import { createHash } from 'node:crypto';
import type { AwsClient } from 'aws4fetch';
import { retryCall } from '../../../base/async/retry-call.js';
import { errorMessage } from '../../../base/errors/record.js';
import { loadError } from '../../../base/process/packages.js';
import type { S3Credentials, S3Login } from '../../../base/process/s3-login.js';
import { systemClock } from '../../../base/time/clock.js';
import { BlobStoreUnavailable } from './errors.js';
import { credentialsOf } from './s3-credentials.js';
import { elementsOf } from './s3-xml.js';

export interface S3Settings {
  readonly bucket: string;
  readonly region: string;
  /** Default: Amazon's endpoint for the region. */
  readonly endpoint: string | undefined;
  readonly login: S3Login;
}

interface CallOptions {
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** An error code of S3 that counts as success. */
  readonly tolerates?: string;
}

const ATTEMPTS = 3;
/** For one attempt, including the upload of a part. */
const TIMEOUT_MS = 60_000;
const TRANSIENT_CODES = ['InternalError', 'RequestTimeout', 'SlowDown'];

/** An error response. */
class Refusal extends Error {
  readonly code: string | undefined;
  readonly isTransient: boolean;

  constructor(status: number, xml: string) {
    const [[code], [message]] = [elementsOf(xml, 'Code'), elementsOf(xml, 'Message')];
    super([`status ${status}`, code, message?.slice(0, 200).replace(/\.$/, '')].filter(Boolean).join(', '));
    this.code = code;
    this.isTransient = status >= 500 || status === 429 || TRANSIENT_CODES.includes(code ?? '');
  }
}

export class S3Bucket {
  readonly #name: string;
  readonly #base: string;
  readonly #region: string;
  readonly #signer: () => Promise<AwsClient>;

  /** `name`: for messages. */
  constructor(name: string, settings: S3Settings) {
    const { AwsClient } = load();
    const credentials = credentialsOf(settings.login, systemClock);
    // A signer caches its signing keys.
    const signers = new WeakMap<S3Credentials, AwsClient>();
    this.#name = name;
    this.#region = settings.region;
    this.#base = bucketUrl(settings);
    this.#signer = async () => {
      const current = await credentials();
      const create = () => new AwsClient({ ...current, region: settings.region, service: 's3' });
      return signers.getOrInsertComputed(current, create);
    };
  }

  /** Sends a request, and reads its whole response. `object`: '' for the bucket itself. */
  call(method: string, object: string, options: CallOptions): Promise<{ headers: Headers; text: string }> {
    return this.#retrying(async (signal) => {
      const response = await this.#send(method, object, options, signal);
      const text = await response.text();
      // The completion of a multipart upload may fail after status 200 has been sent.
      const refusal = response.ok && !text.includes('<Error>') ? undefined : new Refusal(response.status, text);
      if (refusal !== undefined && (refusal.code ?? '') !== options.tolerates) throw refusal;
      return { headers: response.headers, text };
    });
  }

  /** The content of an object, or undefined if it does not exist. The timeout does not cover reading the content. */
  open(object: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    return this.#retrying(async (signal) => {
      const response = await this.#send('GET', object, {}, signal);
      if (response.ok) return response.body as AsyncIterable<Uint8Array>;
      const refusal = new Refusal(response.status, await response.text());
      if (refusal.code === 'NoSuchKey') return undefined;
      throw refusal;
    });
  }

  async #send(method: string, object: string, { query, body }: CallOptions, signal: AbortSignal): Promise<Response> {
    const url = `${this.#base}/${object}${query === undefined ? '' : `?${new URLSearchParams(query)}`}`;
    // With this header, the service rejects a body that was altered in transit.
    const digest = createHash('sha256').update(body ?? '');
    const { headers } = await (await this.#signer()).sign(url, {
      method,
      headers: { 'x-amz-content-sha256': digest.digest('hex') },
    });
    // A redirect would send the content to a host that the operator did not configure.
    const content = body as RequestInit['body'];
    const response = await fetch(url, { method, headers, body: content, signal, redirect: 'manual' });
    const region = response.headers.get('x-amz-bucket-region');
    if (region === null || region === this.#region || ![301, 400].includes(response.status)) return response;
    const refusal = new Refusal(response.status, await response.text());
    refusal.message += `; the bucket is in ${region}, so set AWS_REGION=${region} instead of ${this.#region}`;
    throw refusal;
  }

  async #retrying<T>(attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
    let attempts = 0;
    const shouldRetry = (error: unknown) => ++attempts < ATTEMPTS && (!(error instanceof Refusal) || error.isTransient);
    try {
      return await retryCall({ clock: systemClock, shouldRetry }, () => {
        const timeout = new AbortController();
        const cancel = systemClock.after(TIMEOUT_MS, () => timeout.abort(`no response within ${TIMEOUT_MS / 1000} s`));
        return attempt(timeout.signal).finally(cancel);
      });
    } catch (cause) {
      // fetch() reports every network error as 'fetch failed', with the reason as its cause.
      throw BlobStoreUnavailable(this.#name, errorMessage((cause as Error).cause ?? cause), { cause });
    }
  }
}

/** Amazon's certificate does not cover bucket names with dots, and other services expect the bucket in the path. */
export function bucketUrl({ bucket, region, endpoint }: Pick<S3Settings, 'bucket' | 'region' | 'endpoint'>): string {
  if (endpoint !== undefined) return `${endpoint.replace(/\/+$/, '')}/${bucket}`;
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
}

function load(): typeof import('aws4fetch') {
  try {
    return require('aws4fetch');
  } catch (error) {
    throw loadError(error);
  }
}
