// What `produce` refuses although the broker would accept it: records that retention would delete at once, and bytes
// that would decode with another schema.
import { type Command, Option } from 'commander'
import { ExpiryCheck, retentionSettings } from '../../operations/expiry-check.ts'
import type { TypedRecord } from '../../operations/records/json-line.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { clusterIdOf } from '../../operations/requests/topics.ts'
import { SIDES } from '../../operations/schemas/decoder.ts'
import { IdCheck } from '../../operations/schemas/imported-ids.ts'
import { allowExpiredOption, noteWarnings } from '../base/record-flags.ts'
import { registryFor } from '../base/registry-flags.ts'
import type { InputFlags } from './produce-input.ts'
import { encodedSides } from './produce-schemas.ts'

export interface CheckFlags extends InputFlags {
  readonly newTimestamps?: boolean
  readonly allowExpired?: boolean
  readonly keepSchemaIds?: boolean
}

/** Returns nothing for a record that needs no check, because a promise for each line would slow down a large import. */
export type CheckRecord = (into: string, record: TypedRecord) => Promise<void> | undefined

const ID_REMEDY =
  "translate the ids with 'moldau replay --into-profile', copy the schemas first with 'moldau schema import', " +
  "or export with 'consume --decode -o json' and add --schema here (--keep-schema-ids writes the bytes anyway)"

export function withCheckFlags(command: Command): Command {
  return command
    .addOption(new Option('--new-timestamps', 'with --json: give the records the current time'))
    .addOption(allowExpiredOption())
    .option('--keep-schema-ids', 'write schema ids although they mean another schema here')
}

export async function recordCheck(remote: Remote, flags: CheckFlags): Promise<CheckRecord> {
  const expiry = new ExpiryCheck({
    settingsOf: name => retentionSettings(remote, name),
    remedy: 'give the records the current time with --new-timestamps, or accept the loss with --allow-expired',
    warn: text => noteWarnings([text])
  })
  const ids = new IdCheck({
    client: await registryFor(remote, flags),
    cluster: clusterIdOf(remote),
    sides: flags.keepSchemaIds ? [] : SIDES.filter(each => !encodedSides(flags).includes(each)),
    isJson: flags.json === true,
    remedy: ID_REMEDY,
    onUnknown: what => {
      if (flags.json)
        noteWarnings([`${what}, but the input does not say which schema that is; it is written unchanged`])
    }
  })
  const checksTimes = !flags.allowExpired && !flags.newTimestamps
  return (into, record) => {
    const { timestamp } = record
    const ofTime = checksTimes && timestamp !== null ? expiry.check(into, timestamp) : undefined
    return ids.appliesTo(record) ? Promise.resolve(ofTime).then(() => ids.check(into, record)) : ofTime
  }
}
