// Tells a topic from a later one with the same name.

import { MoldauError } from '../../../../protocol/failure.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { topicIdOf } from '../records/records.ts'

export async function requireSameTopic(remote: Remote, name: string, id: string): Promise<void> {
  if ((await topicIdOf(remote, name)) === id) return
  throw new MoldauError(
    'ERR_CONFLICT',
    `topic ${name} has been deleted and created again meanwhile; nothing was changed`
  )
}
