// Vote, versions 0-2: a candidate of the metadata quorum asks for a vote (KIP-595); version 2 adds pre-votes (KIP-996).
import { vote } from '../../../protocol/messages/vote.ts'
import { handler } from '../base/handler.ts'

export const onVote = handler(vote, (request, _context, { controller }) =>
  controller.metadataLog.answers.onVote(request)
)
