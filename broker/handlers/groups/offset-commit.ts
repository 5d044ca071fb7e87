// OffsetCommit, versions 2-10. Topics and partitions that do not exist get an error code. The coordinator commits the
// offsets of all other partitions in one batch. Requests contain topic names up to version 9, and topic ids since
// version 10. The stored records contain both the name and the id.
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { commitKnownTopics } from '../base/committed-topics.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'groups'>

const TOPIC_IDS_SINCE = 10

export const onOffsetCommit = handler(offsetCommit, (request, { apiVersion }, { metadata, groups }: Needs) =>
  commitKnownTopics(request.topics, apiVersion >= TOPIC_IDS_SINCE, metadata.image, topics =>
    groups.commitOffsets({ ...request, topics }, apiVersion)
  )
)
