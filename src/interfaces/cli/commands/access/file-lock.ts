// Lets commands take turns at a file. The lock is a directory beside it, which its holder touches while it lives.
import { existsSync, mkdirSync, realpathSync, rmSync, statSync, utimesSync } from 'node:fs';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../../base/errors/record.js';
import { sleep, systemClock } from '../../../../base/time/clock.js';

const POLL_MS = 100;
const RENEW_MS = 1000;
/** A lock that was not renewed for this long was left by a killed command. */
const STALE_MS = 30_000;

/** Rejects with INVALID_INPUT if the file's directory cannot be written. */
export async function withFileLock<T>(file: string, work: () => T | Promise<T>): Promise<T> {
  const lock = `${existsSync(file) ? realpathSync(file) : file}.lock`;
  const remove = (): void => rmSync(lock, { recursive: true, force: true });
  while (!tryLock(lock, file)) {
    const renewedAt = statSync(lock, { throwIfNoEntry: false })?.mtimeMs;
    if (renewedAt !== undefined && systemClock.now() - renewedAt > STALE_MS) remove();
    await sleep(systemClock, POLL_MS);
  }
  const renew = (): void => {
    const seconds = systemClock.now() / 1000;
    utimesSync(lock, seconds, seconds);
    cancel = systemClock.after(RENEW_MS, renew);
  };
  let cancel = systemClock.after(RENEW_MS, renew);
  try {
    return await work();
  } finally {
    cancel();
    remove();
  }
}

function tryLock(lock: string, file: string): boolean {
  try {
    mkdirSync(lock);
    return true;
  } catch (error) {
    if (propertyOf(error, 'code') === 'EEXIST') return false;
    throw InvalidInput(file, `it cannot be written (${errorMessage(error)})`, { cause: error });
  }
}
