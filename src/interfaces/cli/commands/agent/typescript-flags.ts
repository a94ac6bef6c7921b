// Determines how Node can load a TypeScript file: with tsx if it is installed, or else natively.
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';

/** Flags for the Node process that loads the file. */
export function typescriptFlags(file: string): readonly string[] {
  if (!/\.[cm]?tsx?$/.test(file)) return [];
  const tsx = resolved('tsx', file);
  return tsx === undefined ? [] : ['--import', pathToFileURL(tsx).href];
}

function resolved(name: string, from: string): string | undefined {
  try {
    return require.resolve(name, { paths: [dirname(from)] });
  } catch {
    return undefined;
  }
}
