// Cross-origin access for the web pages that MUSTER_API_CORS_ORIGINS lists. It grants no permission: every request is
// still authenticated.
import type { FastifyInstance } from 'fastify';
import { loadError } from '../base/process/packages.js';
import { METHODS } from './route.js';

export async function allowOrigins(app: FastifyInstance, setting: string): Promise<void> {
  if (setting === '') return;
  await app.register(load(), {
    origin: setting === '*' ? '*' : setting.split(',').map((origin) => origin.trim()),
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
