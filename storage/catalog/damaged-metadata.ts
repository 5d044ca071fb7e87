// A node does not start with damaged metadata, and does not drop it by itself, because it may have the last copy. The
// operator moves the directory of the metadata log away, and the node then fetches the metadata from the other voters.
import { isFailure, MoldauError } from '../../protocol/failure.ts'

/** Adds the way out to a failure that reports damage. `directory` is that of the metadata log. */
export function withMetadataAdvice(error: unknown, directory: string): unknown {
  if (!isFailure(error, 'ERR_LOG_CORRUPT')) return error
  return new MoldauError(
    'ERR_LOG_CORRUPT',
    `${error.message}; if a majority of the voters runs without this node, move ${directory} out of its log directory ` +
      '(on a node that is only a controller, move the whole log directory) and start again, which fetches the ' +
      'metadata; otherwise restore the node from a backup'
  )
}
