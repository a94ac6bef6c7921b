// Hides the secrets that this process was given, by value. Patterns (redact.ts) cannot recognize a password that is
// logged without its name.
import { existsSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import { escape as escaped, unescape as unescaped } from 'node:querystring';
import { isSecretName, REDACTED, redactText } from './redact.js';

/** Shorter values, such as 'guest', are also ordinary words. */
const MIN_LENGTH = 8;
/** Variables that describe a secret without holding it. */
const ABOUT_A_SECRET = /_(?:file|path|dir|url|uri|endpoint|name|id|type|ms|tokens)$/i;
const URL_PASSWORD = /:\/\/[^\s/?#@:]*:((?:(?!:\/\/)\S)+)@/g;

type Variables = Readonly<Record<string, unknown>>;

/** Whether definitions may name this variable as a secret. `listed` is MUSTER_ALLOWED_SECRETS. */
export const isSecretVariable = (name: string, listed: string): boolean =>
  name.startsWith('MUSTER_SECRET_') || listed.split(',').some((one) => one.trim() === name);

/** By file: its current secret, and the one before, which may still be valid. */
const fromFiles = new Map<string, readonly string[]>();

/** Hides a secret that this process has read from a file. */
export function hideSecret(file: string, secret: string): void {
  const kept = fromFiles.get(file) ?? [];
  if (secret.length >= MIN_LENGTH && kept[0] !== secret) fromFiles.set(file, [secret, ...kept.slice(0, 1)]);
}

/** Returns a function like redactText() that also hides the secrets among these variables and settings. */
export function redactorFor(...sources: readonly Variables[]): (text: string) => string {
  let hidden: readonly string[] | undefined;
  return (text) => {
    hidden ??= secretsOf(sources);
    const all =
      fromFiles.size === 0 ? hidden : [...fromFiles.values().flatMap((kept) => kept.flatMap(spellingsOf)), ...hidden];
    return redactText(all.reduce((out, secret) => out.replaceAll(secret, REDACTED), text));
  };
}

/** The longest first, since one secret may contain another. */
function secretsOf(sources: readonly Variables[]): string[] {
  const listed = sources.map((variables) => variables.MUSTER_ALLOWED_SECRETS ?? '').join(',');
  const secrets = sources.flatMap((variables) => Object.entries(variables).flatMap((one) => secretsIn(one, listed)));
  const spellings = new Set(secrets.filter(({ length }) => length >= MIN_LENGTH).flatMap(spellingsOf));
  return [...spellings].sort((a, b) => b.length - a.length);
}

function secretsIn([name, value]: readonly [string, unknown], listed: string): string[] {
  if (typeof value !== 'string') return [];
  const passwords = [...value.matchAll(URL_PASSWORD)].flatMap(([, password]) => [password!, unescaped(password!)]);
  if (isSecretVariable(name, listed)) return [value.trim(), ...passwords];
  const isSecret = (isSecretName(name) || /_KEY$/.test(name)) && !ABOUT_A_SECRET.test(name);
  // Such as PWD and GOOGLE_APPLICATION_CREDENTIALS.
  const isFile = isSecret && isAbsolute(value) && existsSync(value);
  return isSecret && !isFile ? [value.trim(), ...passwords] : passwords;
}

/** A secret as it appears in plain text, in JSON and in a URL. */
function spellingsOf(secret: string): string[] {
  return [secret, JSON.stringify(secret).slice(1, -1), escaped(secret)];
}
