// Receives a webhook: reads it, verifies it, and passes it to its trigger. Nothing is parsed before it is verified.
import { UnreadableRequest } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { unsafeKeyIn } from '../../base/json/parse.js';
import { secretFromEnv } from '../../base/process/secrets.js';
import type { Instance } from '../instance.js';
import { untrustedFrom } from '../tasks/untrusted/contract.js';
import { type Delivered, deliver, entryOf } from './deliver.js';
import { DeliveryRefused, DeliveryTooLarge, HookNotFound, HookNotReady } from './errors.js';
import { isEventTrigger } from './rules.js';
import { type Header, SENDERS } from './senders.js';

export interface Webhook {
  readonly header: Header;
  readonly body: AsyncIterable<Buffer> | readonly Buffer[];
  readonly traceparent: string;
}

/** Rejects with TRIGGER_NOT_FOUND, PAYLOAD_TOO_LARGE, DELIVERY_REFUSED, SECRET_UNAVAILABLE or UNREADABLE_REQUEST. */
export async function receiveWebhook(instance: Instance, name: string, webhook: Webhook): Promise<Delivered> {
  const { config, ports } = instance;
  const trigger = (await ports.triggers.find(name))?.spec;
  if (trigger === undefined || !isEventTrigger(trigger) || !('webhook' in trigger.when)) throw HookNotFound(name);
  const { header, traceparent } = webhook;
  const sender = SENDERS[trigger.when.webhook];
  const id = header(sender.idHeader);
  const refused = async (reason: string, error: MusterError): Promise<MusterError> => {
    const about = { id, type: sender.typeOf(header, undefined) };
    await ports.triggers.record(name, entryOf(instance, about, { outcome: 'refused', reason }));
    return error;
  };

  const limit = config.MUSTER_MAX_PAYLOAD;
  const body = await readBody(webhook, limit);
  if (body === undefined) throw await refused(`its body exceeds ${limit} bytes`, DeliveryTooLarge(limit));
  const { secrets, problems } = secretsOf(instance, [trigger.when.secret_env].flat());
  // The caller is anonymous, so only the log names the variable.
  if (secrets.length === 0) throw await refused(problems[0]!, HookNotReady(name));
  const problem = sender.problem(header, body, secrets, ports.clock.now());
  if (problem !== undefined) throw await refused(problem, DeliveryRefused(problem));
  const read = sender.read(body);
  const event = 'value' in read ? read.value : undefined;
  const unreadable = 'problem' in read ? read.problem : unsafeKeyIn(event);
  if (unreadable !== undefined)
    throw await refused('its body cannot be read as JSON', UnreadableRequest('The body', unreadable));

  return deliver(instance, trigger, {
    id,
    type: sender.typeOf(header, event),
    event,
    receipts: sender.receiptsOf(id!, body),
    untrusted: trigger.trusted === true ? undefined : untrustedFrom(`webhook:${name}`),
    traceparent,
  });
}

/** undefined: the body exceeds the limit. The rest is not read. */
async function readBody({ header, body }: Webhook, limit: number): Promise<Buffer | undefined> {
  if (Number(header('content-length')) > limit) return undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > limit) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** During a rotation, a process may have only one of the variables. */
function secretsOf({ config }: Instance, names: readonly string[]): { secrets: string[]; problems: string[] } {
  const [secrets, problems]: [string[], string[]] = [[], []];
  for (const name of names) {
    try {
      secrets.push(secretFromEnv(config, name));
    } catch (error) {
      if (!(error instanceof MusterError)) throw error;
      problems.push(error.message);
    }
  }
  return { secrets, problems };
}
