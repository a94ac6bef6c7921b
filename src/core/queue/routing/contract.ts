// The schema of the tags that a task requires.
import { z } from 'zod';

export const MAX_REQUIRED_TAGS = 8;

export const requiredTags = z.array(z.string().min(1).max(64)).max(MAX_REQUIRED_TAGS).meta({
  description: 'The task runs only on an agent that has all of these tags, and waits while there is none.',
});
