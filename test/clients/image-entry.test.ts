// How often container/entry runs an init script, depending on the release that has used the volume.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { formatCheckedOffsets } from '../../storage/catalog/directory/checked-offsets.ts'
import { FIRST_SEGMENTS, SYNCED_ENDS } from '../../storage/catalog/directory/checkpoints.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { needsLinux } from '../systems.ts'

const ENTRY = readFileSync(new URL('../../../container/entry', import.meta.url), 'utf8')
const OF_THIS_RELEASE = { [SYNCED_ENDS]: formatCheckedOffsets([], 1) }

function runsInTwoStarts(volumeFiles: Record<string, string>): number {
  const directory = temporaryDirectory()
  const write = (files: Record<string, string>): void => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, { mode: 0o755 })
  }
  write({
    ...volumeFiles,
    entry: ENTRY.replace('/docker-entrypoint-initdb.d', '.'),
    id: '#!/bin/sh\necho 1000',
    moldau: '#!/bin/sh\npwd',
    'seed.sh': '#!/bin/sh\nprintf x >> runs'
  })
  for (let start = 0; start < 2; start++) {
    execFileSync('bash', ['entry'], {
      cwd: directory,
      env: { PATH: `${directory}:${process.env.PATH}` },
      stdio: 'pipe'
    })
    write(OF_THIS_RELEASE)
  }
  return readFileSync(join(directory, 'runs')).length
}

test('only a volume of 0.3.0 runs a script at each start', needsLinux('the entry script'), async t => {
  t.equal(runsInTwoStarts({ [SYNCED_ENDS]: '0\n0\n' }), 2)
  t.equal(runsInTwoStarts({ [SYNCED_ENDS]: '0\n0\n', [FIRST_SEGMENTS]: '0\n0\n' }), 1, '0.4.0')
  t.equal(runsInTwoStarts(OF_THIS_RELEASE), 1)
  t.equal(runsInTwoStarts({ 'meta.properties': '' }), 1, 'formatted in advance, or by Kafka')
})
