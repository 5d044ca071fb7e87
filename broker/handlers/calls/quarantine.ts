// The call of `moldau quarantine`.
import path from 'node:path'
import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import {
  entriesAt,
  parseEntryName,
  type QuarantineEntry,
  readEntry,
  removeEntry
} from '../../../storage/catalog/quarantine.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'
import type { CallCheck, CallHandler, Needed, Part, Situation } from './call.ts'

type Request = ArgumentOf<'quarantineRequest'>
type Result = NonNullable<Part['quarantineResponse']>[number]

const NAMES_PER_TURN = 100

export const onQuarantine: CallHandler<'quarantineRequest'> = { permissions, audit, handle, visible }

/** A permission on the topic is not enough, because an entry may stem from an earlier topic of that name. */
function permissions({ action, name }: Request): Needed[] {
  if (action === 'list') return ['describe']
  const topic = parseEntryName(name)?.topic
  return topic ? ['alter', { key: action === 'read' ? 'readTopic' : 'deleteTopic', name: topic }] : ['alter']
}

function visible({ quarantineResponse }: Part, check: CallCheck): Part {
  return {
    quarantineResponse: quarantineResponse?.map(each => ({
      ...each,
      entries: each.entries?.filter(({ topic }) => !topic || check.has('topic', topic))
    }))
  }
}

async function handle(request: Request, { services }: Situation): Promise<Part> {
  const result = await perform(request, services).catch(error => ({ failures: [messageOf(error)] }))
  return { quarantineResponse: [result] }
}

async function perform({ action, directory, name, file, position }: Request, services: Services): Promise<Result> {
  if (action === 'list') return await list(services)
  const member = services.catalog.online.find(each => each.directory === directory)
  if (member === undefined) throw new MoldauError('ERR_UNKNOWN_NAME', `${directory} is not an online log directory`)
  if (action === 'remove') {
    await removeEntry(member, name)
    return {}
  }
  // A journal has records of all topics, and the metadata has credentials.
  const topic = parseEntryName(name)?.topic
  if (action !== 'read' || !topic || topic.toLowerCase() === METADATA_TOPIC)
    throw new MoldauError('ERR_USAGE', `cannot ${action} ${name}`)
  return { content: await readEntry(member, name, file, position) }
}

async function list({ catalog, config, clock }: Services): Promise<Result> {
  const entries: QuarantineEntry[] = []
  const failures: string[] = []
  const failed = (error: unknown): never[] => {
    failures.push(messageOf(error))
    return []
  }
  for (const directory of config.logDirectories) {
    if (!catalog.online.some(each => path.resolve(each.directory) === path.resolve(directory)))
      failures.push(`${directory} is offline`)
  }
  for (const member of catalog.online) {
    const names = await member.parts.files.readdir(member.directory).catch(failed)
    for (const [index, name] of names.sort().entries()) {
      if (index % NAMES_PER_TURN === 0) await pause(clock, 0)
      entries.push(...(await entriesAt(member, name).catch(failed)))
    }
  }
  return { entries, failures }
}

function messageOf(error: unknown): string {
  if (!isFailure(error)) throw error
  return error.message
}

function audit(asked: Request, response: Part, { nodeId }: Services): Attempt | null {
  const result = response.quarantineResponse?.[0]
  const errorCode = result?.failures?.length ? ErrorCode.INVALID_REQUEST : (response.errorCode ?? ErrorCode.NONE)
  if (asked.action !== 'remove' || (errorCode === ErrorCode.NONE && result === undefined)) return null
  const name = parseEntryName(asked.name)?.topic ?? ''
  return {
    resource: 'topic',
    name,
    action: 'remove-quarantined',
    details: { entry: asked.name, broker: nodeId },
    errorCode
  }
}
