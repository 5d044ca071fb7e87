// --schema and --key-schema of `produce`: finds the schemas, and encodes the JSON of each record.
import { type Command, Option } from 'commander'
import type { Side } from '../../../protocol/schema-formats/base/wire.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import type { OutgoingRecord } from '../../operations/requests/writer.ts'
import type { RegistryClient, Version, VersionName } from '../../operations/schemas/client.ts'
import { type Encode, encoded, encoderFor } from '../../operations/schemas/encoder.ts'
import { isFile, readSchemaFile } from '../../operations/schemas/files.ts'
import { parseVersion, versionNamed } from '../../operations/schemas/names.ts'
import { registerAll } from '../../operations/schemas/registration.ts'
import { note } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { type RegistryFlags, registryFor, withRegistryFlag } from '../base/registry-flags.ts'

export interface SchemaFlags extends RegistryFlags {
  readonly schema?: string | true
  readonly schemaVersion?: VersionName
  readonly message?: string
  readonly keySchema?: string | true
  readonly keySchemaVersion?: VersionName
  readonly keyMessage?: string
}

export type EncodeRecord = (record: OutgoingRecord) => OutgoingRecord

export function withSchemaFlags(command: Command): Command {
  for (const [side, prefix] of [
    ['value', '--'],
    ['key', '--key-']
  ]) {
    const implied = { [side === 'key' ? 'keySchema' : 'schema']: true }
    const version = new Option(`${prefix}schema-version <VERSION>`, 'the version of that subject (default: latest)')
    command
      .option(`${prefix}schema [SUBJECT|FILE]`, `encode ${side}s from JSON with this schema (default: TOPIC-${side})`)
      .addOption(version.argParser(parsed(`${prefix}schema-version`, parseVersion)).implies(implied))
      .addOption(new Option(`${prefix}message <NAME>`, 'its Protobuf message (default: the first)').implies(implied))
  }
  return withRegistryFlag(command)
}

export function encodedSides({ schema, keySchema }: SchemaFlags): readonly Side[] {
  return [...(keySchema === undefined ? [] : ['key' as const]), ...(schema === undefined ? [] : ['value' as const])]
}

export async function recordEncoder(remote: Remote, topic: string, flags: SchemaFlags): Promise<EncodeRecord> {
  const client = await registryFor(remote, flags)
  const encoders: [Side, Encode][] = []
  for (const side of encodedSides(flags)) {
    const [named, version, message] =
      side === 'key'
        ? [flags.keySchema, flags.keySchemaVersion, flags.keyMessage]
        : [flags.schema, flags.schemaVersion, flags.message]
    const usual = `${topic}-${side}`
    const found = await versionFor(client, typeof named === 'string' ? named : null, usual, version)
    encoders.push([side, await encoderFor(client, found, message)])
  }
  return record => encoders.reduce((each, [side, encode]) => encoded(each, side, encode), record)
}

/** A file is registered under the usual subject, as a serializer would do it. */
async function versionFor(
  client: RegistryClient,
  named: string | null,
  usual: string,
  version: VersionName | undefined
): Promise<Version> {
  if (named === null || version !== undefined || !isFile(named)) {
    return await versionNamed(client, named ?? usual, version ?? 'latest', {
      mayBeFile: named !== null && version === undefined
    })
  }
  const registered = await registerAll(client, await readSchemaFile(named, usual), {
    onNew: ({ subject, version, id }) => note(`registered ${subject} version ${version} with the id ${id}`)
  })
  return registered.at(-1) as Version
}
