// The runbooks for a full disk and for corrupt records: docs/troubleshooting/disks.md.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { GROUP, TOPIC } from '../../../scripts/soak/load.ts'
import { until } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { Application, Site } from './site.ts'

test('corrupt records without another copy are discarded, and only these are lost', needsUnix('SIGTERM'), async t => {
  const site = await Site.start(t, 1)
  const application = await Application.start(t, site)
  await application.continues()
  const { acked, consumed } = application.notes
  const lost = acked[0]![1]!
  await site.nodes.end(1, 'SIGTERM')
  const file = join(site.nodes.directory(1), `${TOPIC}-0`, `${'0'.repeat(20)}.log`)
  const bytes = readFileSync(file)
  bytes.write('x', bytes.indexOf(String(lost.firstId).padEnd(80)))
  writeFileSync(file, bytes)
  await site.start(1)
  await application.continues()
  await site.run(`group seek ${GROUP} --topic ${TOPIC}:0 --to 0`)
  const discard = await site.diagnosis(/moldau.log.give.up.damaged=[\w:@/-]+/)
  await site.run(`config set broker:1 ${discard}`)
  acked[0]!.splice(1, 1)
  for (let index = 0; index < lost.count; index++) consumed[0]!.delete(lost.baseOffset + index)
  t.strictSame(await application.finish(), [`${TOPIC}-0@${lost.baseOffset}: no consumer of the group has read it`])
})

test('a disk is full, and trimming another topic lets the producer continue', async t => {
  const site = await Site.configure(t, 1, 'log.initial.task.delay.ms=0', 'log.segment.delete.delay.ms=3600000')
  await site.nodes.start(1, { preload: new URL('small-disk.ts', import.meta.url).href })
  const application = await Application.start(t, site)
  await site.run('topic create bulk -p 1')
  const producer = site.kafka.producer()
  await producer.connect()
  await producer
    .send({
      topic: 'bulk',
      messages: [{ value: Buffer.alloc(900_000), timestamp: String(Date.now() - 3 * 86_400_000) }]
    })
    .finally(() => producer.disconnect())
  await until(() => application.notes.errors.has('KAFKA_STORAGE_ERROR'), 'writes are rejected')
  await site.run('topic trim bulk --before 2d')
  t.strictSame(await application.finish(), [])
})
