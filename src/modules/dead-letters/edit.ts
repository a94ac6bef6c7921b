// Edits the payload of a dead letter for its next replay. The queued message keeps its original bytes. The edit and the
// journal record the actor, the time, and the digests before and after. Only the task's history has the changed values.

import jsonPatch from 'fast-json-patch';
import { InvalidInput, PayloadTooLarge } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import { readPlainBody } from '../../base/json/body.js';
import { encodeBody } from '../../base/json/encode.js';
import { readJson, roundedNumberIn } from '../../base/json/parse.js';
import type { DeadLetter, LetterEdit } from '../../core/queue/dead-letters/contract.js';
import { LetterBusy, LetterChanged, LetterNotFound } from '../../core/queue/dead-letters/errors.js';
import { digestOfBody } from '../../core/queue/dead-letters/letter.js';
import { deadLetterIdOf, parseDeadLetterId } from '../../core/queue/dead-letters/message.js';
import { keyOf } from '../../core/queue/dead-letters/store.js';
import { changesInput } from '../../core/tasks/replay/ancestry.js';
import { isInScope } from '../../core/tasks/scope.js';
import { changesBetween } from './changes.js';
import {
  addToJournal,
  type LetterDeps,
  type LetterWithBody,
  labelDigestsOf,
  readBodies,
  selectLetters,
} from './find.js';
import { parametersOf, withInput, withoutLargeInput } from './large-input.js';
import { noticeOf } from './notice.js';
import { schemaChecks } from './schema.js';

/** How long to wait for other consumers of the queue. Short, because a person is waiting for the response. */
const INTERACTIVE_WAIT_MS = 5000;

/** A dead letter opened for editing. */
export interface Editable {
  readonly letter: DeadLetter;
  /**
   * The editable part: the parameters of a task, or the entire body of any other message. Undefined if it can only be
   * replaced: the body is not JSON, or the input is missing from the blob store.
   */
  readonly payload: unknown;
  readonly body: Buffer;
  readonly edits: readonly LetterEdit[];
}

/**
 * Opens a dead letter by id. The id of a task or message selects its latest dead letter. Rejects with LETTER_NOT_FOUND or
 * LETTER_BUSY.
 */
export async function openForEdit(deps: LetterDeps, id: string, maxBytes?: number): Promise<Editable> {
  const letter = (await deps.letters.find(id)) ?? (await latestLetterOf(deps, id)) ?? (await latestMessageOf(deps, id));
  if (letter === undefined) throw LetterNotFound(id);
  let found: Editable | undefined;
  const take = async (one: LetterWithBody): Promise<void> => {
    found = await editableOf(deps, one, maxBytes);
  };
  await readBodies(deps, [letter], take, { maxWaitMs: INTERACTIVE_WAIT_MS });
  if (found === undefined) throw LetterBusy(id);
  return found;
}

/** Undefined if the body could not be read. */
export async function editableOf(
  deps: LetterDeps,
  { letter, body: stored, edited }: LetterWithBody,
  maxBytes?: number,
): Promise<Editable | undefined> {
  const body = stored && (await withInput(deps, letter, stored, maxBytes));
  return body && { letter, body, payload: payloadOf(letter, body), edits: edited?.edits ?? [] };
}

/** Access to stored work with this id must not reveal the message of another tenant or capability. */
async function latestMessageOf(deps: LetterDeps, id: string): Promise<DeadLetter | undefined> {
  if (parseDeadLetterId(id) !== undefined) return undefined;
  const [task, isStored] = await Promise.all([deps.tasks.find(id), isInScope(deps.tasks, {}, id)]);
  const isWanted = ({ published_as: published, message_id, capability }: DeadLetter): boolean =>
    isStored
      ? published?.id === id && published.tenant === task?.tenant && capability === task?.capability
      : published?.id === id || message_id === id;
  for await (const page of deps.letters.all({ names: [id] })) {
    const found = page.find(isWanted);
    if (found !== undefined) return found;
  }
  return undefined;
}

async function latestLetterOf(deps: LetterDeps, id: string): Promise<DeadLetter | undefined> {
  if (parseDeadLetterId(id) !== undefined) return undefined;
  const task = await deps.tasks.find(id);
  // A dead letter can outlast its task.
  if (task === undefined) return (await selectLetters(deps, { task: id })).at(-1);
  return task.deaths === undefined ? undefined : deps.letters.find(deadLetterIdOf(id, task.deaths));
}

export function payloadOf({ task, source }: DeadLetter, body: Buffer): unknown {
  if (task !== undefined) {
    const message = parametersOf(body);
    return message?.parameters_blob === undefined ? (message?.parameters ?? {}) : undefined;
  }
  // JSON that would not survive parsing unchanged, such as a long number, is edited as text too.
  const read = readPlainBody(body);
  const isRounded = source === 'outbox' && roundedNumberIn(body.toString()) !== undefined;
  return 'problem' in read || isRounded ? undefined : read.value;
}

/** Applies a JSON Patch (RFC 6902) to a copy. Throws INVALID_INPUT, naming the invalid operation. */
export function applyPatch(payload: unknown, patch: unknown): unknown {
  if (payload === undefined) throw InvalidInput('The patch', NOT_JSON);
  if (!Array.isArray(patch)) throw InvalidInput('The patch', 'it is not a list of operations (RFC 6902)');
  for (const [i, operation] of patch.entries()) {
    const { path, from } = (operation ?? {}) as { path?: unknown; from?: unknown };
    for (const place of [path, from]) {
      if (typeof place !== 'string') continue;
      const what = `The patch, operation ${i + 1},`;
      if (place !== '' && !place.startsWith('/'))
        throw InvalidInput(what, `'${place}' is not a path; write '/${place}'`);
      checkPath(place.split('/'), what);
    }
  }
  let wrong: ReturnType<typeof jsonPatch.validate>;
  try {
    wrong = jsonPatch.validate(patch, structuredClone(payload));
    if (wrong === undefined)
      return jsonPatch.applyPatch(structuredClone(payload), patch, false, false, true).newDocument;
  } catch (error) {
    // The library throws a TypeError for paths inside null and other values without fields.
    throw InvalidInput('The patch', `it cannot be applied to the payload: ${errorMessage(error)}`);
  }
  const at = wrong.index === undefined ? '' : `, operation ${wrong.index + 1},`;
  throw InvalidInput(`The patch${at}`, `${wrong.name}: ${wrong.message.split('\n', 1)[0]}`);
}

const NOT_JSON =
  'the message is not JSON, has a number that would be rounded, or has lost its input, so its fields cannot be changed; replace the entire body with --input';

/**
 * Applies an assignment such as 'a.b.0=value' to a copy. The value is parsed as JSON if possible and is otherwise a
 * string. A number that JavaScript would round stays a string.
 */
export function applyAssignment(payload: unknown, assignment: string): unknown {
  const equals = assignment.indexOf('=');
  const path = assignment.slice(0, Math.max(0, equals)).split('.');
  if (equals < 1 || path.some((part) => part === ''))
    throw InvalidInput(
      '--set',
      `'${assignment}' is not an assignment; write path=value, such as retries.0.url="https://..."`,
    );
  checkPath(path, '--set');
  if (payload === undefined) throw InvalidInput('--set', NOT_JSON);
  const root: unknown = structuredClone(payload) ?? {};
  if (typeof root !== 'object')
    throw InvalidInput('--set', 'the payload has no fields; replace the entire payload with --input');
  let at = root as Record<string, unknown>;
  for (const part of path.slice(0, -1)) {
    const next = at[part];
    if (typeof next !== 'object' || next === null) at[part] = {};
    at = at[part] as Record<string, unknown>;
  }
  const last = path.at(-1)!;
  if (Array.isArray(at) && !/^\d{1,9}$/.test(last))
    throw InvalidInput('--set', `'${path.slice(0, -1).join('.')}' is a list; '${last}' is not an index`);
  const text = assignment.slice(equals + 1);
  const read = readJson(text);
  at[last] = 'problem' in read ? text : read.value;
  return root;
}

/** Setting these would change the prototype of objects, not a field of the payload. */
const FORBIDDEN = new Set(['__proto__', 'constructor', 'prototype']);

function checkPath(path: readonly string[], what: string): void {
  const bad = path.find((part) => FORBIDDEN.has(part.replaceAll('~1', '/').replaceAll('~0', '~')));
  if (bad !== undefined) throw InvalidInput(what, `'${bad}' cannot be set`);
}

export interface Edited {
  readonly letter: string;
  readonly edits: readonly LetterEdit[];
  /** False if the payload is unchanged. */
  readonly changed: boolean;
  readonly problems: readonly string[];
  /** The recorded steps that a replay does not run again, if there are any. They keep the effects of the old input. */
  readonly kept_steps?: readonly string[];
  /** What a replay does with recorded steps and idempotency keys, if there is anything to say. */
  readonly notes?: readonly string[];
}

/**
 * The body that an edit would give. Rejects with INVALID_INPUT if the payload violates the capability schema and
 * `force` is not set.
 */
export async function checkEdit(deps: LetterDeps, { letter, body }: Editable, payload: unknown, force?: string) {
  if (force?.trim() === '') throw InvalidInput('--force', 'it is empty; give a reason for forcing this payload');
  const next = bodyWithPayload(letter, body, payload);
  const isChanged = !next.equals(body);
  const isChecked = isChanged && letter.task !== undefined;
  const agents = isChecked ? await deps.agents.all() : [];
  const problems = isChecked ? schemaChecks(agents)(letter.capability, payload) : [];
  if (problems.length > 0 && force === undefined) {
    const why = `it does not match the schema of '${letter.capability}': ${problems.join('; ')} (to store it anyway, give a reason with --force)`;
    throw InvalidInput('The payload', why);
  }
  return { next, isChanged, agents, problems };
}

/**
 * Stores an edited payload for the next replay. Rejects like checkEdit(), with PAYLOAD_TOO_LARGE, with LETTER_NOT_FOUND
 * if the dead letter has been replayed or discarded, and with LETTER_CHANGED if it has been edited since it was opened.
 */
export async function edit(deps: LetterDeps, opened: Editable, payload: unknown, force?: string): Promise<Edited> {
  const { letter, body, edits } = opened;
  const { next, isChanged, agents, problems } = await checkEdit(deps, opened, payload, force);
  const stored = await withoutLargeInput(deps, letter, next);
  if (stored.length > deps.maxPayload) throw PayloadTooLarge('The edited message', stored.length, deps.maxPayload);
  if (!isChanged) return { letter: letter.id, edits, changed: false, problems: [] };
  const [before, after] = [digestOfBody(body), digestOfBody(next)];
  const at = new Date(deps.clock.now()).toISOString();
  const forced = force === undefined || problems.length === 0 ? {} : { forced: force };
  const lineage = [...edits, { by: deps.actor, at, before, after, ...forced }];
  const { kept, notes } = await noticeOf(deps, agents, letter, changesInput(lineage));
  const label_digests = await labelDigestsOf(deps, [letter]);
  const changes = changesBetween(opened.payload, letter.task === undefined ? payloadOf(letter, next) : payload);
  const earlier = letter.task === undefined && { ...(await deps.letters.edited([letter.id])).get(letter.id)?.changes };
  const edited = {
    body: stored.toString(),
    edits: lineage,
    ...(earlier && { changes: { ...earlier, [after]: changes } }),
  };
  const became = await deps.letters.edit(keyOf(letter), edited, edits.length);
  if (became === 'gone') throw LetterNotFound(letter.id);
  if (became === 'changed') throw LetterChanged(letter.id);
  if (letter.task !== undefined)
    await deps.tasks.addAct(letter.task, { act: 'edited', by: deps.actor, reason: force, changes });
  await addToJournal(deps, {
    action: 'letter.edit',
    object: letter.id,
    reason: force,
    outcome: 'done',
    details: { before, after, queue: letter.queue, label_digests },
  });
  const { id, capability, task } = letter;
  deps.emitter.emit('letter.edited', { letter: id, capability, ...(task !== undefined && { task }) });
  return {
    letter: letter.id,
    edits: lineage,
    changed: true,
    problems,
    ...(kept.length > 0 && { kept_steps: kept }),
    ...(notes.length > 0 && { notes }),
  };
}

function bodyWithPayload({ task }: DeadLetter, body: Buffer, payload: unknown): Buffer {
  if (typeof payload === 'string' && task === undefined) return Buffer.from(payload);
  if (task === undefined) return encodeBody(payload, 'The message');
  return encodeBody({ ...parametersOf(body), parameters: payload, parameters_blob: undefined }, 'The payload');
}
