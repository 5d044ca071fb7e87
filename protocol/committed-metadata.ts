// moldau's own field in the requests of the metadata quorum (replication/quorum/history.ts).
import { array, i32, i64 } from './schema.ts'

/** At most one element: how far the sender knows its metadata log to be committed. */
export const committedMetadata = array({
  endOffset: i64,
  /** The CRC of the batch that ends there, or -1 if only a snapshot has its records. */
  checksum: i64,
  /** The node ids of the voters and of the registered controllers at that offset. */
  voters: array(i32),
  controllers: array(i32)
})
