// Cross-origin access for the web pages that MUSTER_API_CORS_ORIGINS lists. It grants no permission: every request is
// still authenticated.
import type { FastifyInstance } from 'fastify';
import { isLoopback } from '../../base/net/loopback.js';
import type { Config } from '../../base/process/config.js';
import { loadError } from '../../base/process/packages.js';
import { publicUrl } from './public-url.js';
import { type Call, METHODS } from './route.js';

const originsOf = (setting: string): string[] => setting.split(',').map((origin) => origin.trim());

/** Whether a request comes from no web page, or from one of this API, this machine or a listed origin. */
export function isOriginAllowed(config: Config, headers: Call['headers']): boolean {
  const { MUSTER_API_CORS_ORIGINS: setting } = config;
  if (headers.origin === undefined || setting === '*') return true;
  const origin = String(headers.origin);
  if (!URL.canParse(origin)) return false;
  const { host, hostname } = new URL(origin);
  return (
    originsOf(setting).includes(origin) || isLoopback(hostname) || host === new URL(publicUrl(config, headers)).host
  );
}

export async function allowOrigins(app: FastifyInstance, setting: string): Promise<void> {
  if (setting === '') return;
  await app.register(load(), {
    origin: setting === '*' ? '*' : originsOf(setting),
    methods: [...METHODS],
    // Requests carry no cookies, so '*' is valid here.
    exposedHeaders: '*',
    maxAge: 600,
    // An OPTIONS request that is no preflight would get an error that is not application/problem+json.
    strictPreflight: false,
  });
}

function load() {
  try {
    return (require('@fastify/cors') as typeof import('@fastify/cors')).default;
  } catch (error) {
    throw loadError(error);
  }
}
