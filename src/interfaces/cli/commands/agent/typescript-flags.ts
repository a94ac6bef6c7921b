// Determines how Node can load a TypeScript file: with tsx if installed, with the user's loader, or natively.
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { fromEnvironment } from '../../../../base/process/config.js';
import { fileNotRun } from './file-not-run.js';

const STRIP = '--experimental-strip-types';

/** Flags for the Node process that loads the file. Throws FILE_NOT_RUN if this Node cannot load TypeScript. */
export function typescriptFlags(file: string): readonly string[] {
  if (!/\.[cm]?tsx?$/.test(file)) return [];
  const tsx = resolved('tsx', file);
  if (tsx !== undefined) return ['--import', pathToFileURL(tsx).href];
  // The user has set a loader, such as ts-node or swc, in NODE_OPTIONS.
  if (
    require.extensions['.ts'] !== undefined ||
    /--(import|(experimental-)?loader)\b/.test(fromEnvironment('NODE_OPTIONS') ?? '')
  )
    return [];
  // Node loads TypeScript natively from 22.18, and with a flag from 22.6. Node 20's types lack `typescript`.
  if ((process.features as { readonly typescript?: unknown }).typescript) return [];
  if (process.allowedNodeEnvironmentFlags.has(STRIP)) return [STRIP, '--disable-warning=ExperimentalWarning'];
  throw fileNotRun(
    file,
    `Node ${process.versions.node} cannot load TypeScript`,
    "use Node 22.18 or newer, or run 'npm install --save-dev tsx' in the folder of the file",
  );
}

function resolved(name: string, from: string): string | undefined {
  try {
    return require.resolve(name, { paths: [dirname(from)] });
  } catch {
    return undefined;
  }
}
