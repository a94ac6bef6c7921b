pattern: write_and_review
input: { topic: str }
steps:
  draft:
    repeat:
      most: 3
      until: ${steps.review.approved}
      steps:
        write: { task: write, input: { topic: '${input.topic}', remarks: '${steps.review.remarks}' } }
        review: { task: review, input: { text: '${steps.write}' } }
  release: { when: '${steps.draft.is_met}', task: release, input: { text: '${steps.draft.write}' } }
output: ${steps.release ?? steps.draft.review.remarks}
