// Hides errors and secrets in JSON responses, for the audiences whose projection requires it.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { Turns } from '../../base/async/turns.js';
import { redactPayload } from '../../base/telemetry/redact.js';
import type { Principal } from '../../core/access/contract.js';
import { projectErrors, projectionFor } from '../../core/data/output/projections.js';
import type { Route, RouteResponse } from './route.js';

/**
 * These responses contain no payloads, only schemas and names that may resemble secrets, such as the lock
 * `token:refresh`.
 */
const WITHOUT_PAYLOADS: ReadonlySet<string> = new Set([
  'access',
  'agents',
  'limits',
  'locks',
  'breakers',
  'patterns',
  'costs',
]);

/** Redaction takes ten times as long as serialization, so a longer response would delay all other requests. */
const MAX_INLINE_LENGTH = 2_000_000;
/** The built worker is next to this file. It is missing in tests that run from the sources, and in bundles. */
const THREAD = typeof __dirname === 'string' ? join(__dirname, 'redact-thread.js') : undefined;
/** One thread runs at a time, since each holds several copies of its response. */
const turns = new Turns();

export async function redactFor(
  principal: Principal,
  { tag, responses }: Route,
  given: RouteResponse,
): Promise<RouteResponse> {
  const isJson = responses[given.status]?.content === undefined;
  const response = isJson ? { ...given, body: projectErrors(principal, given.body) } : given;
  if (!isJson || !projectionFor(principal).redacts || WITHOUT_PAYLOADS.has(tag)) return response;
  const json = JSON.stringify(response.body ?? null);
  if (json.length <= MAX_INLINE_LENGTH || THREAD === undefined || !existsSync(THREAD))
    return { ...response, body: redactPayload(response.body) };
  const [bytes] = await turns.run(['thread'], () => once(new Worker(THREAD, { workerData: json }), 'message'));
  return { ...response, body: bytes };
}
