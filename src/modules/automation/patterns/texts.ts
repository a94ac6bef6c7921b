// Reads patterns/. The build replaces this module with the texts (scripts/build.cjs), so that bundles have them.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const FOLDER = join(__dirname, '../../../../patterns');

/** The YAML source of each built-in pattern, by name. */
export const PATTERN_TEXTS: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(FOLDER)
    .filter((file) => file.endsWith('.yaml'))
    .map((file) => [basename(file, '.yaml'), readFileSync(join(FOLDER, file), 'utf8')]),
);
