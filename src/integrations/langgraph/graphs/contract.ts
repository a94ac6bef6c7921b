// The bodies with which programs store LangGraph checkpoints over HTTP. The API does not parse the stored strings.
import { z } from 'zod';

const withoutControls = z
  .string()
  .max(2000)
  .regex(/^[^\0-\x1f]*$/, 'It must not contain control characters');
export const graphName = withoutControls.min(1);
const namespace = withoutControls.meta({ description: "'' for the root graph. Each subgraph has its own." });
const stored = z.string().regex(/^[^\0]*$/, 'It must not contain NUL');
const values = z.record(graphName, stored);

const write = z.strictObject({
  task: graphName.meta({ description: "The id of the node's run." }),
  number: z.int32().meta({ description: 'From 0 upwards, the first write wins. Below 0, the last write wins.' }),
  text: stored,
});

export const changeFields = {
  namespace,
  id: graphName.meta({ description: 'The id of the checkpoint. Ids increase over time, in string order.' }),
  values: values.default({}).meta({ description: 'New values, by name. The value of a name never changes.' }),
  checkpoint: z
    .strictObject({
      text: stored,
      uses: z.array(graphName).meta({ description: 'The names of its values, from this request or earlier ones.' }),
      follows: graphName.or(z.literal('')).optional().meta({
        description:
          "Refuses the checkpoint if the newest of its namespace has another id than this. '': the first checkpoint.",
      }),
    })
    .optional(),
  writes: z.array(write).default([]).meta({ description: 'Pending writes of the checkpoint.' }),
};
export type CheckpointChange = z.output<z.ZodObject<typeof changeFields>>;

export const queryFields = {
  namespace: namespace.optional(),
  id: graphName.optional().meta({ description: 'With `namespace`: this checkpoint, instead of the newest.' }),
  before: graphName.optional().meta({ description: 'Only a checkpoint with a lower id.' }),
  after: z
    .strictObject({ namespace, id: graphName })
    .optional()
    .meta({ description: 'The previous result. Results descend by namespace, and then by id.' }),
};
export type CheckpointSearch = z.output<z.ZodObject<typeof queryFields>>;

export const foundCheckpoint = z.strictObject({
  checkpoint: z
    .strictObject({ namespace: z.string(), id: z.string(), text: z.string(), values, writes: z.array(write) })
    .optional(),
});
export type FoundCheckpoint = z.output<typeof foundCheckpoint>;
