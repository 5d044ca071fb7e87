// Sends a step of a mirror to the controller, and waits until this broker's metadata shows its outcome.
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { MirrorChange, MirrorStep } from '../../../replication/controller/mirrors/mirrors.ts'
import { whenShown } from '../../controller/shown.ts'
import { stepRequest } from '../../controller/steps.ts'
import type { MirrorParts } from './parts.ts'

/** Returns the controller's refusals. */
export async function takeStep(o: MirrorParts, step: MirrorStep): Promise<readonly string[]> {
  const { mirrorOutcome } = await o.channel.alterPartition(stepRequest(o, 'mirrorStep', step))
  const [outcome] = mirrorOutcome
  if (outcome === undefined)
    throw new MoldauError('ERR_REQUEST_FAILED', 'the active controller runs Apache Kafka, which has no mirrors')
  await whenShown(o, outcome.metadataEnd)
  return outcome.refusals
}

export function change(o: MirrorParts, { name, id }: Mirror, wanted: MirrorChange): Promise<readonly string[]> {
  return takeStep(o, { name, id, ...wanted })
}
