// The agent that examples/python/publisher.py asks for a review. See docs/integrations/python-langgraph.md.
import { agent, capability } from 'muster';

const review = capability('review-post').handle(({ text }) => `${text.split(' ').length} words, no objections`);
export default agent('post-reviewer', [review]);
