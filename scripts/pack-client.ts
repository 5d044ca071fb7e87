// `npm run pack:client`: packs the client-only package, and prints the name of the tarball.
import { execSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writeClientPackage } from './client-package/contents.ts'

const USAGE = `npm run pack:client -- [--to DIRECTORY]
Writes moldau-kafkajs-VERSION.tgz, by default to the current directory.`

function pack(destination: string): string {
  const cwd = mkdtempSync(join(tmpdir(), 'moldau-client-'))
  try {
    writeClientPackage(cwd)
    // On Windows, npm is a script that only a shell can start.
    const name = execSync('npm pack --silent', { cwd, encoding: 'utf8' }).trim()
    copyFileSync(join(cwd, name), join(destination, name))
    return name
  } finally {
    rmSync(cwd, { recursive: true, force: true, maxRetries: 5 })
  }
}

const { values } = parseArgs({ options: { to: { type: 'string' }, help: { type: 'boolean', short: 'h' } } })
console.log(values.help ? USAGE : pack(values.to ?? '.'))
