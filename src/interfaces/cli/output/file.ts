// Opens the file that an export is written to.
import { openSync } from 'node:fs';
import { InvalidInput } from '../../../base/errors/errors.js';

export function openForWriting(file: string): number {
  try {
    // Owner-only, because an export may contain confidential data.
    return openSync(file, 'w', 0o600);
  } catch (error) {
    throw InvalidInput(file, `it cannot be written (${error instanceof Error ? error.message : String(error)})`);
  }
}
