// Export and import of dead letters as NDJSON streams.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { DeadLetters } from '../../../modules/dead-letters/dead-letters.js';
import { filterQuery, toFilter } from '../../../modules/dead-letters/selection.js';
import { actorOf } from '../actor.js';
import { NDJSON_TYPE } from '../body-parsers.js';
import { ndjsonStream } from '../ndjson-stream.js';
import { type Call, ok, route } from '../route.js';

const badLine = z.strictObject({ line: z.int().min(1), code: z.string(), why: z.string() });
const imported = gives(
  'ImportedDeadLetters',
  z.strictObject({
    imported: z.int(),
    known: z.int().meta({ description: 'The number of dead letters that already existed.' }),
    corrected: z
      .int()
      .optional()
      .meta({ description: 'The number of lines whose changed body became an edit, if any.' }),
    refused: z.array(z.string()).meta({
      description:
        'Ids of dead letters that were not imported because their tasks were redriven or erased after the export.',
    }),
    bad: z
      .array(badLine)
      .meta({ description: 'Lines that were skipped because they are not dead letters or cannot be published.' }),
    stopped: badLine
      .optional()
      .meta({ description: 'The line at which the import stopped, if it ended early. Later lines were not read.' }),
  }),
);

const deadLettersOf = ({ client, principal }: Pick<Call, 'client' | 'principal'>): Promise<DeadLetters> =>
  DeadLetters.of(client.instance, actorOf(principal, client.instance.config));

export const exportDeadLetters = route({
  method: 'GET',
  path: '/api/v1/dead-letters/export',
  id: 'exportDeadLetters',
  tag: 'dead letters',
  scope: { filters: {} },
  summary: 'Export dead letters with their messages, one JSON document per line',
  description:
    'The output can be imported. Dead letters whose messages are not currently in their queues are omitted. The journal records the number exported.',
  role: 'operator',
  query: z.strictObject(filterQuery),
  responses: {
    200: { description: 'The dead letters. An aborted response is incomplete.', content: NDJSON_TYPE },
  },
  errors: ['BROKER_UNAVAILABLE'],
  async handle(call) {
    const deadLetters = await deadLettersOf(call);
    const body = ndjsonStream(
      call.principal,
      async (write) => void (await deadLetters.export(toFilter(call.query), write)),
    );
    return { status: 200, body };
  },
});

export const importDeadLetters = route({
  method: 'POST',
  path: '/api/v1/dead-letters/import',
  id: 'importDeadLetters',
  tag: 'dead letters',
  summary: 'Import exported dead letters',
  description:
    'Invalid lines are skipped and listed in the response. Correct them and resend everything: existing dead letters are not imported twice. If the client disconnects, the import finishes the lines in progress and stops.',
  role: 'operator',
  bodyType: NDJSON_TYPE,
  responses: {
    200: { description: 'The number of dead letters imported, and the lines that were skipped.', schema: imported },
  },
  errors: ['INVALID_INPUT', 'BROKER_UNAVAILABLE'],
  async handle(call) {
    const { body } = call as unknown as { body: AsyncIterable<Buffer> | undefined };
    if (body === undefined) throw InvalidInput('The import', 'it has no body');
    return ok(await (await deadLettersOf(call)).import(body, call.signal));
  },
});
