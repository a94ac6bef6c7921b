// Holds data that may not fit into memory. The file has no name once it is open, so its content cannot outlast the process.
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { InvalidConfig } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { randomName } from '../time/clock.js';

const CHUNK = 1024 * 1024;

export class TemporaryFile {
  readonly #descriptor: number;
  #size = 0;

  constructor() {
    const path = join(tmpdir(), `muster-${randomName(20)}`);
    this.#descriptor = orFail(() => openSync(path, 'ax+', 0o600));
    unlinkSync(path);
  }

  /** Returns the position of the bytes. */
  append(bytes: Uint8Array): number {
    orFail(() => writeFileSync(this.#descriptor, bytes));
    this.#size += bytes.length;
    return this.#size - bytes.length;
  }

  read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    for (let at = 0; at < length;) at += readSync(this.#descriptor, bytes, at, length - at, position + at);
    return bytes;
  }

  async *chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < this.#size; at += CHUNK) yield this.read(at, Math.min(CHUNK, this.#size - at));
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

function orFail<T>(write: () => T): T {
  try {
    return write();
  } catch (cause) {
    const problem = `a temporary file cannot be written (${errorMessage(cause)}); set TMPDIR to a directory with free space`;
    throw InvalidConfig(problem, { cause });
  }
}
