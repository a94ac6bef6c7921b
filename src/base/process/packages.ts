// Packages that only some features need: optional dependencies, which npm installs with Muster unless `--omit=optional`
// is given.

import { PackageMissing } from '../errors/errors.js';
import type { MusterError } from '../errors/muster-error.js';

/** By feature; package.json lists the same packages. If two features need the same one, an error names the first. */
export const OPTIONAL_PACKAGES = {
  'Serving metrics': ['prom-client'],
  'The HTTP API': ['fastify', '@fastify/rate-limit', 'prom-client'],
  'Cross-origin requests to the HTTP API': ['@fastify/cors'],
  'Live events over WebSocket': ['ws'],
  'The MCP server': ['@modelcontextprotocol/server', '@modelcontextprotocol/node'],
  A2A: ['@a2a-js/sdk'],
  'Running a coding agent': ['@agentclientprotocol/sdk'],
  'Signing in with tokens of an identity provider': ['fast-jwt'],
  'Storing states of workflows in PostgreSQL': ['pg'],
  'Storing blobs in S3': ['aws4fetch'],
  'Looking up the prices of models': ['@pydantic/genai-prices'],
  'Parsing JavaScript and TypeScript in the reference agents': ['@babel/parser'],
  'The language model of MUSTER_LLM_URL': ['@ai-sdk/anthropic', '@ai-sdk/openai-compatible'],
  'Sending traces to Jaeger': ['@opentelemetry/exporter-jaeger'],
} as const satisfies Readonly<Record<string, readonly string[]>>;

/**
 * The error to throw after a failed require(). For an optional package it is PACKAGE_MISSING, with the install command;
 * otherwise the original error. Keep each such require() inside a `try`, so that bundlers tolerate a missing package.
 */
export function loadError(error: unknown): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  const name = code === 'MODULE_NOT_FOUND' ? /'((?:@[^/']+\/)?[^/']+)/.exec(message)?.[1] : undefined;
  const features = Object.entries<readonly string[]>(OPTIONAL_PACKAGES);
  const feature = features.find(([, names]) => name !== undefined && names.includes(name))?.[0];
  return feature === undefined ? error : missing(feature as Feature, name!, error);
}

/** Checks for PACKAGE_MISSING without loading anything. Undefined if all of the feature's packages are installed. */
export function missingPackage(feature: Feature): MusterError | undefined {
  for (const name of OPTIONAL_PACKAGES[feature]) {
    try {
      require.resolve(name);
    } catch (error) {
      return missing(feature, name, error);
    }
  }
  return undefined;
}

type Feature = keyof typeof OPTIONAL_PACKAGES;

function missing(feature: Feature, name: string, cause: unknown): MusterError {
  const { optionalDependencies } = require('../../../package.json') as { optionalDependencies: Record<string, string> };
  const wanted = OPTIONAL_PACKAGES[feature].map((one) => `${one}@${optionalDependencies[one]}`);
  return PackageMissing(feature, name, wanted.join(' '), { cause });
}
