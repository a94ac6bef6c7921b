// An event as other programs receive it.
import { z } from 'zod';

/**
 * The fields common to every event on `muster.event`. docs/reference/events.md lists the fields of each built-in event.
 */
export const eventRecord = z.looseObject({
  event: z
    .string()
    .regex(/^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/)
    .meta({ description: "The topic: a built-in event, or a client event, whose fields are under 'data'." }),
  at: z.iso.datetime(),
  source: z.string().meta({ description: 'The instance that published the event.' }),
});
