// Lets the conformance suite load on Node 20. It imports fs.globSync of Node 22, which no scenario calls.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

const FS = `export * from 'node:fs'; export function globSync() { throw new Error('globSync needs Node 22'); }`;

export const resolve = (specifier, context, next) =>
  specifier === 'fs' && context.parentURL?.includes('/@modelcontextprotocol/conformance/')
    ? { url: `data:text/javascript,${encodeURIComponent(FS)}`, shortCircuit: true }
    : next(specifier, context);

// Node loads this file again in the thread that runs the hook.
if (isMainThread) register(import.meta.url);
