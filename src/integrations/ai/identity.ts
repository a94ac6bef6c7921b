// The digests by which a replay recognizes a request. A step records them instead of the request, which grows with
// every round.
import { digestOf, digestOfJson } from '../../base/json/digest.js';
import { identityOf } from './endpoint.js';
import { exactDigest, exactJson } from './exact.js';
import type { Message, Model, ModelRequest } from './protocol.js';

export interface PromptDigests {
  /** The prompt. */
  readonly all: string;
  /** The prompt without its instructions. */
  readonly messages?: string;
  /** The whole request, and the models that may receive it. Older records have only the prompt. */
  readonly request?: string;
  /** `request` as release 0.7 computed it, with the defaults of the schemas. Unset if they have none. */
  readonly withDefaults?: string | undefined;
  readonly instructions?: string;
  /** The response format. */
  readonly format?: string;
  /** How many conversations began with the same prompt before this one. */
  readonly repeats?: number;
  /** How many began with the same request. */
  readonly copies?: number;
  /** The digest of the conversation's `key`. */
  readonly keyed?: string | undefined;
  /** The beginning of that key, for messages. */
  readonly label?: string;
  /** How many conversations began with that key before this one. */
  readonly uses?: number | undefined;
  /** The capability whose code began the conversation. */
  readonly by?: string | undefined;
  /** The option `name` of its model. */
  readonly name?: string | undefined;
}

export type Digests = Required<Pick<PromptDigests, 'all' | 'messages' | 'request' | 'instructions' | 'format'>> &
  Pick<PromptDigests, 'withDefaults'>;

export const keyDigest = (key: string | undefined): string | undefined =>
  key === undefined ? undefined : digestOf({ key });

/** The key that names one record, and gives it to a conversation whatever its request. */
export const recordKey = (conversation: string, { all }: PromptDigests): string =>
  `#${digestOf([conversation, all]).slice(0, 12)}`;

/** What identifies a conversation among those with its name and scope. */
export const conversationId = ({ keyed, uses, request, copies }: PromptDigests): string =>
  keyed === undefined ? `${request} ${copies}` : `${keyed} ${uses}`;

export const isSameRequest = (recorded: PromptDigests, { all, request, withDefaults }: PromptDigests): boolean =>
  recorded.request === undefined ? recorded.all === all : [request, withDefaults].includes(recorded.request);

/** Reads the prompt once. */
export function digestsOf(request: ModelRequest, models: readonly Model[]): Digests {
  const { prompt, ...settings } = essenceOf(request);
  const texts = prompt.map(exactJson);
  const digest = (isIncluded: (message: Message) => boolean): string =>
    digestOfJson(`[${texts.filter((_, i) => isIncluded(prompt[i]!)).join(',')}]`);
  const all = digest(() => true);
  const digestWith = (given: object): string => exactDigest([all, given, models.map(identityOf)]);
  const hasDefaults = JSON.stringify([settings.tools, settings.responseFormat]).includes('"default":');
  const schemas = hasDefaults && withoutDefaults({ tools: settings.tools, responseFormat: settings.responseFormat });
  return {
    all,
    messages: digest(({ role }) => role !== 'system'),
    instructions: digest(({ role }) => role === 'system'),
    request: digestWith({ ...settings, ...schemas }),
    ...(hasDefaults && { withDefaults: digestWith(settings) }),
    format: digestOf((schemas || request).responseFormat ?? { type: 'text' }),
  };
}

/** A schema may generate a default, such as a UUID, each time that it is converted to JSON Schema. */
function withoutDefaults<T>(schemas: T): T {
  const properties = new WeakSet<object>();
  return JSON.parse(
    JSON.stringify(schemas, function (this: object, name, value) {
      // The names of properties are not keywords.
      if (properties.has(this)) return value;
      if (name === 'properties' && typeof value === 'object' && value !== null) properties.add(value);
      return name === 'default' ? undefined : value;
    }),
  );
}

/** Without what differs between generateText() and streamText(), and has no influence on the answer. */
export function essenceOf({ abortSignal: _, includeRawChunks: __, headers, ...rest }: ModelRequest): ModelRequest {
  return { ...rest, headers: { ...Object(headers), 'user-agent': undefined } };
}
