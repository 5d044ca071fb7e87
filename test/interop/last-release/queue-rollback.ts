// The last release starts on the metadata in which this version lists the topics of a queue, and lets that queue read
// another topic. After the second upgrade, the expired jobs of both topics become dead letters.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../harness/waiting.ts'
import { PROMPT_RETENTION } from '../../releases/settings.ts'
import { Build, EARLIER, LATER } from './builds.ts'

export async function rollBackAndReturn(directory: string): Promise<void> {
  const using = async (name: string, work: (build: Build) => Promise<unknown>): Promise<void> => {
    const build = await Build.start(name, directory, PROMPT_RETENTION)
    await work(build).finally(() => build.stop())
  }
  await using(LATER, async build => {
    await addTopic(build, 'first')
    await ok(build, 'group configure mail --dead-letters')
    await untilListed(directory, 'first')
  })
  await using(EARLIER, build => addTopic(build, 'second'))
  await using(LATER, async build => {
    await untilListed(directory, 'second')
    for (const topic of ['first', 'second']) {
      await ok(build, `config set topic:${topic} retention.ms=1`)
      await until(async () => (await startOffsetOf(build, topic)) === 1)
    }
    assert.equal(await ok(build, 'consume dlq.mail --exit'), 'first\nsecond\n')
  })
}

async function ok(build: Build, line: string, input?: string): Promise<string> {
  const { code, stdout, stderr } = await build.command(line, input)
  assert.equal(code, 0, `${line}: ${stderr}`)
  return stdout
}

async function addTopic(build: Build, topic: string): Promise<void> {
  await ok(build, `topic create ${topic} -p 1`)
  await ok(build, `group seek mail --create --queue --topic ${topic} --to start`)
  await ok(build, `produce ${topic}`, topic)
}

async function startOffsetOf({ url }: Build, topic: string): Promise<number | undefined> {
  const response = await fetch(`${url}/api/topics/${topic}`)
  return ((await response.json()) as { partitions: { start: number }[] }).partitions[0]?.start
}

/** Only the entry of a queue has the id as JSON text. */
async function untilListed(directory: string, topic: string): Promise<void> {
  const file = join(directory, `${topic}-0`, 'partition.metadata')
  const topicId = await until(() => existsSync(file) && /topic_id: (\S{22})/.exec(readFileSync(file, 'utf8'))?.[1])
  const log = join(directory, '__cluster_metadata-0')
  const segments = (): string[] => readdirSync(log).filter(each => each.endsWith('.log'))
  await until(() => segments().some(each => readFileSync(join(log, each)).includes(`"${topicId}"`)))
}
