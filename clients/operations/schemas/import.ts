// Gives a registry the contents of another one, with the same ids and versions. A second run adds what is missing. Only
// the subjects that get versions are put into the mode IMPORT, and they get their earlier mode back even after a failure.

import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { firstLines } from '../../../protocol/listing.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { type RegistryClient, RegistryError, type Scope } from './client.ts'
import { type Contents, contentsOf, type StoredVersion, unlessUnknown } from './contents.ts'
import { conflictOfIds, type ImportPlan, planImport } from './import-plan.ts'
import { parseStored } from './references.ts'

const CONFLICTS_SHOWN = 10

/** Changes nothing. Throws ERR_REQUEST_FAILED if there are conflicts. */
export async function prepareImport(client: RegistryClient, wanted: Contents): Promise<ImportPlan> {
  const scopes = wanted.settings.map(each => each.scope)
  const plan = planImport(wanted, await contentsOf(client, scopes))
  const conflicts = [...plan.conflicts]
  for (const [one, present] of plan.doubts) {
    if (!(await isSameSchema(client, one, present))) conflicts.push(conflictOfIds(one, present))
  }
  if (conflicts.length === 0) return plan
  const lines = ['the ids cannot be kept in this registry:', ...firstLines(conflicts, CONFLICTS_SHOWN)]
  throw new MoldauError('ERR_REQUEST_FAILED', lines.join('\n  '))
}

async function isSameSchema(client: RegistryClient, wanted: StoredVersion, present: StoredVersion): Promise<boolean> {
  const normalized = async (schema: string): Promise<string> =>
    (await parseStored(client, { ...present, schema }, present.subject)).schema.normalized()
  try {
    return (await normalized(wanted.schema)) === (await normalized(present.schema))
  } catch (error) {
    if (error instanceof SchemaError) return false
    throw error
  }
}

interface Options {
  readonly signal: AbortSignal
  readonly onAdded: () => void
}

/** Ends early if the signal is aborted. */
export async function runImport(client: RegistryClient, plan: ImportPlan, { signal, onAdded }: Options): Promise<void> {
  const modes = new ChangedModes(client)
  const last = new Map(plan.added.map(each => [each.subject, each]))
  for (const { context, id } of plan.reserved) await unlessUnknown(client.reserveIds(context, id))
  try {
    for (const each of plan.added) {
      if (signal.aborted) return
      await modes.change(each.subject, 'IMPORT')
      await about(each, client.register(each.subject, each))
      // Serializers cannot register in the mode IMPORT, so it ends as early as it can.
      if (last.get(each.subject) === each) await modes.restore(each.subject)
      onAdded()
    }
    for (const each of plan.deleted) {
      if (signal.aborted) return
      await modes.allowWrites(each.subject)
      await about(each, client.delete(each.subject, each.version))
    }
    // Last, because an alias would redirect the requests above.
    for (const { scope, config } of plan.configs) {
      await modes.allowWrites(scope)
      await client.setConfig(scope, config)
    }
  } finally {
    await modes.restoreAll()
  }
  for (const { scope, mode } of plan.modes.toReversed()) await client.setMode(scope, mode, { force: true })
}

async function about({ subject, version, id }: StoredVersion, request: Promise<unknown>): Promise<void> {
  try {
    await request
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    throw new RegistryError(error.status, error.errorCode, `${subject} version ${version} (id ${id}): ${error.message}`)
  }
}

class ChangedModes {
  readonly #client: RegistryClient
  readonly #before = new Map<Scope, string | null>()

  constructor(client: RegistryClient) {
    this.#client = client
  }

  /** Without `force`, a registry refuses IMPORT for a subject with versions, and drops its soft-deleted ones. */
  async change(scope: Scope, mode: string): Promise<void> {
    if (this.#before.has(scope)) return
    const before = await this.#client.mode(scope)
    this.#before.set(scope, before)
    try {
      await this.#client.setMode(scope, mode, { force: true })
    } catch (error) {
      if (error instanceof RegistryError && error.status < 500) this.#before.delete(scope)
      throw error
    }
  }

  async allowWrites(scope: Scope): Promise<void> {
    if (this.#before.has(scope) || (await this.#client.modeInForce(scope)) !== 'READONLY') return
    await this.change(scope, 'READWRITE')
  }

  async restore(scope: Scope): Promise<void> {
    await this.#client.setMode(scope, this.#before.get(scope) ?? null, { force: true })
    this.#before.delete(scope)
  }

  async restoreAll(): Promise<void> {
    for (const scope of [...this.#before.keys()]) {
      try {
        await this.restore(scope)
      } catch (error) {
        if (!isFailure(error)) throw error
        const left = [...this.#before].map(([each, was]) => `${each ?? 'the registry'} (was ${was ?? 'not set'})`)
        const advice = "set them with 'moldau schema config SUBJECT --mode MODE' or '--unset mode'"
        throw new MoldauError(
          error.code,
          `${error.message}; these modes were not restored: ${left.join(', ')}; ${advice}`
        )
      }
    }
  }
}
