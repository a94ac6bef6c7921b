// Lets the SDK accept a finished tool call whose tool has changed or is gone, so that the application's own results and
// messages are those of the first run. This needs the objects that ai.tools() returned. Without them the SDK reports an
// error, and only the model gets the recorded result (tool-calls.ts).
import { propertyOf } from '../../base/errors/record.js';
import { canonical } from '../../base/json/digest.js';
import { parsedInput } from './history/tool-calls.js';
import { type ModelRequest, sdkSchema, type ToolCallPart, type Validation } from './protocol.js';

/** One tool of one result of ai.tools(). */
export class Offer {
  readonly set: ToolSet;
  /** The tool's own. */
  readonly providerOptions: object | undefined;
  /** The copy that the SDK passes on in its request, by which the model recognizes the tool. */
  readonly mark: object;
  /** The page of a chat runs the tool. */
  isForPage = false;
  readonly alwaysNeedsApproval: boolean;
  readonly #schema: unknown;
  #jsonSchema: unknown;
  /** The finished calls that the SDK is about to parse. */
  readonly #expected: { readonly written: string; readonly recorded: Recorded }[] = [];

  constructor(
    set: ToolSet,
    tool: { readonly inputSchema?: unknown; readonly providerOptions?: object; readonly needsApproval?: unknown },
  ) {
    this.alwaysNeedsApproval = tool.needsApproval === true;
    this.set = set;
    this.providerOptions = tool.providerOptions;
    this.mark = { ...tool.providerOptions };
    this.#schema = tool.inputSchema;
    offers.set(this.mark, this);
  }

  get inputSchema(): unknown {
    return this.#expected.length === 0 ? this.#schema : sdkSchema(this.#jsonSchema, (value) => this.#validate(value));
  }

  expect(call: ToolCallPart, recorded: Recorded, jsonSchema: unknown): void {
    this.#jsonSchema = jsonSchema;
    this.#expected.push({ written: canonical(parsedInput(call)), recorded });
  }

  async #validate(value: unknown): Promise<Validation> {
    const written = canonical(value);
    const index = this.#expected.findIndex((each) => each.written === written);
    if (index < 0) return validateWith(this.#schema, value);
    const { recorded } = this.#expected.splice(index, 1)[0]!;
    if (recorded !== undefined) return { success: true, value: recorded.input };
    const today = await validateWith(this.#schema, value);
    return today.success ? today : { success: true, value };
  }
}

/** The input that a tool received. undefined if the history does not have it. */
export type Recorded = { readonly input: unknown } | undefined;

export interface ToolSet {
  readonly tools: Record<string, object>;
  /** Creates a tool that only replays the finished calls of this name. */
  standInFor(name: string): object;
}

const offers = new WeakMap<object, Offer>();
export const offerOf = (tool: unknown): Offer | undefined => offers.get(propertyOf(tool, 'providerOptions') as object);

export class StandIns {
  /** Stands for the tools of a request that has none left. */
  latest: ToolSet | undefined;

  /** The SDK is about to parse this call, which has finished. */
  expect({ tools = [] }: ModelRequest, call: ToolCallPart, recorded: Recorded): void {
    const name = call.toolName;
    const offered = tools.find((tool) => tool.name === name);
    if (offered !== undefined) {
      offerOf(offered)?.expect(call, recorded, offered.inputSchema);
      return;
    }
    for (const set of new Set(tools.length === 0 ? [this.latest] : tools.map((tool) => offerOf(tool)?.set))) {
      if (set === undefined) continue;
      // Not enumerable, so the SDK finds it by its name, but does not offer it to the model.
      if (!Object.hasOwn(set.tools, name)) Object.defineProperty(set.tools, name, { value: set.standInFor(name) });
      if (!Object.keys(set.tools).includes(name)) offerOf(set.tools[name])!.expect(call, recorded, undefined);
    }
  }

  withoutMarks(request: ModelRequest): ModelRequest {
    const tools = request.tools?.map((tool) => {
      const offer = offerOf(tool);
      return offer === undefined ? tool : { ...tool, providerOptions: offer.providerOptions };
    });
    return { ...request, tools };
  }
}

/** `schema`: a Standard Schema, such as one of zod, a schema of the SDK, or a function that returns the latter. */
async function validateWith(schema: unknown, value: unknown): Promise<Validation> {
  const standard = Object(schema)['~standard'];
  if (standard === undefined) {
    const own = Object(typeof schema === 'function' ? schema() : schema);
    return own.validate?.(value) ?? { success: true, value };
  }
  const { issues, value: parsed } = await standard.validate(value);
  if (issues === undefined) return { success: true, value: parsed };
  return { success: false, error: new Error(JSON.stringify(issues, null, 2)) };
}
