// Checks of the streams group (KIP-1071) in the suite `streams`. The group is called `target.tag`, and has two members.
import assert from 'node:assert/strict'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { sendToEach } from '../frame/cluster-requests.ts'
import { type Target, until } from '../frame/suite.ts'
import { callOf } from '../java/tools.ts'

const LIMIT_MS = 120_000

async function described({ bootstrap, tag }: Target) {
  const responses = await sendToEach(bootstrap, streamsGroupDescribe, 0, { groupIds: [tag] })
  return responses.flatMap(each => each.groups).find(each => each.errorCode === 0)
}

/** Waits until both members have active tasks, and the group has standby tasks. */
export async function untilStandbys(target: Target): Promise<void> {
  await until('two members with active and standby tasks', LIMIT_MS, async () => {
    const group = await described(target)
    const assignments = group?.groupState === 'Stable' ? group.members.map(each => each.assignment) : []
    const areActive = assignments.length === 2 && assignments.every(each => each.activeTasks.length > 0)
    return (areActive && assignments.some(each => each.standbyTasks.length > 0)) || undefined
  })
}

export async function describeWithTools(target: Target, tools: Tools): Promise<void> {
  const { tag } = target
  const call = callOf(target, tools)
  const describe = (what: string): Promise<string> => call('kafka-streams-groups', `--describe --group ${tag} ${what}`)
  assert.match(await call('kafka-groups', '--list'), new RegExp(`${tag}\\s+Streams\\s+streams`))
  assert.match(await describe('--state'), /Stable\s+2/)
  assert.match(await describe('--members'), /ACTIVE:.*STANDBY:/)
  assert.match(await describe('--offsets'), new RegExp(`${tag}-lines\\s+0\\s+\\d`))
}

/** Both processes must have been stopped. */
export async function deleteWithTools(target: Target, tools: Tools): Promise<void> {
  const { tag } = target
  const call = (args: string): Promise<string> => callOf(target, tools)('kafka-streams-groups', args)
  await until(
    'the group is empty',
    LIMIT_MS,
    async () => (await described(target))?.groupState === 'Empty' || undefined
  )
  assert.match(
    await call(`--group ${tag} --reset-offsets --input-topic ${tag}-lines --to-earliest --execute`),
    /-lines\s+0\s+0/
  )
  assert.match(await call(`--group ${tag} --delete`), /was successful/)
  assert.doesNotMatch(await call('--list'), new RegExp(tag))
}
