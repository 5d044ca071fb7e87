// Encodes the JSON of a record's key and value with the subjects that a request names.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { OutgoingRecord } from '../../../operations/requests/writer.ts'
import type { RegistryClient } from '../../../operations/schemas/client.ts'
import { encoded, encoderFor } from '../../../operations/schemas/encoder.ts'
import { versionNamed } from '../../../operations/schemas/names.ts'
import type { RecordDraft } from '../../contract/contract.ts'

export async function withSchemas(
  client: RegistryClient,
  record: OutgoingRecord,
  draft: Pick<RecordDraft, 'keySchema' | 'valueSchema'>
): Promise<OutgoingRecord> {
  let result = record
  for (const side of ['key', 'value'] as const) {
    const choice = draft[`${side}Schema`]
    if (choice === undefined) continue
    const version = await versionNamed(client, choice.subject, choice.version ?? 'latest')
    try {
      result = encoded(result, side, await encoderFor(client, version, choice.message))
    } catch (error) {
      if (!isFailure(error, 'ERR_INVALID_RECORD')) throw error
      throw new MoldauError('ERR_USAGE', error.message, { cause: error })
    }
  }
  return result
}
