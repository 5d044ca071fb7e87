// How often container/entry runs an init script.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { needsLinux } from '../systems.ts'

const ENTRY = readFileSync(new URL('../../container/entry', import.meta.url), 'utf8')

function runsInTwoStarts(variables: Record<string, string>): number {
  const directory = temporaryDirectory()
  const files = {
    entry: ENTRY.replace('/docker-entrypoint-initdb.d', '.'),
    id: '#!/bin/sh\necho 1000',
    moldau: '#!/bin/sh\npwd',
    'seed.sh': '#!/bin/sh\nprintf x >> runs'
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, { mode: 0o755 })
  for (let start = 0; start < 2; start++) {
    execFileSync('bash', ['entry'], {
      cwd: directory,
      env: { ...variables, PATH: `${directory}:${process.env.PATH}` },
      stdio: 'pipe'
    })
  }
  return readFileSync(join(directory, 'runs')).length
}

test('a script runs once for a volume, unless every start asks for it', needsLinux('the entry script'), async t => {
  t.equal(runsInTwoStarts({}), 1)
  t.equal(runsInTwoStarts({ MOLDAU_IMAGE_INIT_SCRIPTS: 'always' }), 2)
})
