// The parameter `password_file` of a server's URL names a file that another program keeps current, such as a sidecar
// that fetches expiring tokens. Invariant: each connection logs in with what the file holds at that moment.

import { readFileSync } from 'node:fs';
import { SecretUnavailable } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { hideSecret } from '../telemetry/own-secrets.js';
import type { Cancel } from '../time/clock.js';

export const PASSWORD_FILE = 'password_file';
const POLL_MS = 1000;
const NEXT = `check the program that writes it, and ${PASSWORD_FILE} in the URL`;

/** Not parsed as a URL, because a list of Redis nodes is none. */
export const passwordFileOf = (url: string): string | undefined =>
  new URLSearchParams(/\?([^#]*)/.exec(url)?.[1]).get(PASSWORD_FILE) || undefined;

/** The query that gives another address of the same server the same password. */
export function passwordQueryOf(url: string): string {
  const file = passwordFileOf(url);
  return file === undefined ? '' : `?${new URLSearchParams({ [PASSWORD_FILE]: file })}`;
}

/** Callers treat a failure like an unavailable server, because the file may be about to be written. */
export function readPassword(file: string): string {
  let password: string;
  try {
    password = new TextDecoder('utf-8', { fatal: true }).decode(readFileSync(file)).replace(/[\r\n]+$/, '');
  } catch (cause) {
    throw SecretUnavailable(`the password file ${file} cannot be read as UTF-8 (${errorMessage(cause)})`, NEXT, {
      cause,
    });
  }
  if (password === '') throw SecretUnavailable(`the password file ${file} is empty`, NEXT);
  hideSecret(file, password);
  return password;
}

interface Login {
  /** The password with which the open connection has logged in. undefined: there is no connection. */
  current(): string | undefined;
  /** Resolves once the server has accepted it. */
  renew(password: string): Promise<unknown>;
  /** Called once for each series of failures. */
  onFailure(error: unknown): void;
}

/**
 * Keeps an open connection logged in, for servers that close it when its token expires. A failure is retried, because
 * the file may change before the server knows the new password.
 */
export function followPassword(file: string, { current, renew, onFailure }: Login): Cancel {
  let isRenewing = false;
  let hasFailed = false;
  const check = async (): Promise<void> => {
    if (isRenewing || current() === undefined) return;
    isRenewing = true;
    try {
      const password = readPassword(file);
      if (password !== current()) await renew(password);
      hasFailed = false;
    } catch (error) {
      if (!hasFailed) onFailure(error);
      hasFailed = true;
    } finally {
      isRenewing = false;
    }
  };
  const timer = setInterval(check, POLL_MS).unref();
  return () => clearInterval(timer);
}
