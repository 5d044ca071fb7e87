// The requests of `moldau mirror`.

import type { MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type MirrorSettings } from '../../../protocol/calls/mirror-description.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { parseMirrorRequest } from '../../features/mirror/request-checks.ts'
import { carryOut } from '../../features/mirror/requests.ts'
import type { Attempt } from '../base/attempt.ts'
import type { CallHandler, Needed, Part } from './call.ts'
import { codeOfCall, fieldsIn, runOnBroker } from './outcome.ts'

const STATUS_BYTES_MAX = 1024

const CHANGES_MIRROR: Readonly<Record<MirrorRequest['action'], boolean>> = {
  status: false,
  refresh: false,
  create: true,
  update: true,
  'accept-losses': true,
  verify: false,
  promote: true,
  'promote-topics': true,
  delete: true
}

/** The other failures of a mirror's calls are refusals, or come from the source before anything has changed. */
const INTERRUPTIONS = ['ERR_TIMEOUT', 'ERR_CLOSED']

export const onMirror: CallHandler<'mirrorRequest'> = {
  permissions,
  audit,
  handle: async (json, { context, services: { mirrors, softDeletedTopics } }) => ({
    mirrorResponse: await runOnBroker(context, async () => ({
      report: await carryOut(mirrors, parseMirrorRequest(json), softDeletedTopics.softDeletionFor(context))
    }))
  })
}

/** Nothing but a short request is parsed before its sender's permissions are known. */
function permissions(json: Buffer): readonly Needed[] {
  const onlyLooks = json.length <= STATUS_BYTES_MAX && fieldsIn(json.toString()).action === 'status'
  return onlyLooks ? ['describe'] : ['describe', 'alter', 'alterConfigs', 'create']
}

function audit(json: Buffer, response: Part): Attempt | null {
  const errorCode = codeOfCall(response, response.mirrorResponse?.[0], failure => !INTERRUPTIONS.includes(failure))
  if (errorCode === null) return null
  const asked = parsedOrNull(json)
  if (asked === null || !CHANGES_MIRROR[asked.action] || (asked.action === 'create' && asked.validateOnly)) return null
  return { resource: 'mirror', name: asked.name ?? '', action: asked.action, details: detailsOf(asked), errorCode }
}

function parsedOrNull(json: Buffer): MirrorRequest | null {
  try {
    return parseMirrorRequest(json)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function detailsOf(asked: MirrorRequest): object | undefined {
  if (asked.action === 'promote-topics') return { topics: asked.ends.map(([name]) => name) }
  if (asked.action === 'delete') return { deletesTopics: asked.deletesTopics }
  if (asked.action !== 'create' && asked.action !== 'update') return undefined
  const { settings, properties } = asked
  const names = [
    'topics',
    'skippingTopics',
    'isReverse',
    ...Object.keys(DEFAULT_MIRROR_SETTINGS)
  ] as (keyof MirrorSettings)[]
  const from = settings.from?.map(({ host, port }) => `${host}:${port}`)
  return {
    setsProperties: properties !== null,
    set: { ...Object.fromEntries(names.map(name => [name, settings[name]])), from }
  }
}
