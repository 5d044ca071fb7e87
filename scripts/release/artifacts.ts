// Packs and publishes the files of a release. The working directory is the project. The commands run in a shell, because
// npm is a script on Windows; the caller has checked the version and the URL that they contain.
import { execSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { clientVersionOf, isPrerelease } from './version.ts'

export const OUTPUT = '.work/release'

interface Package {
  /** NAME@VERSION. */
  readonly id: string
  readonly file: string
}

const run = (command: string): unknown => execSync(command, { stdio: ['inherit', 'ignore', 'inherit'] })

function packagesOf(version: string): Package[] {
  const versions = { moldau: version, 'moldau-kafkajs': clientVersionOf(version) }
  return Object.entries(versions).map(([name, own]) => ({ id: `${name}@${own}`, file: `${OUTPUT}/${name}-${own}.tgz` }))
}

export function checkTools(): void {
  if (spawnSync('helm', ['version']).status !== 0) throw new Error('helm is not installed')
}

/** Returns the paths of the files. `npm pack` builds the program with its new version. */
export function packAll(version: string): string[] {
  rmSync(OUTPUT, { recursive: true, force: true })
  mkdirSync(OUTPUT, { recursive: true })
  run(`npm pack --loglevel error --pack-destination ${OUTPUT}`)
  run(`npm run --silent pack:client -- --to ${OUTPUT}`)
  // The chart's file has the same name as that of the package.
  const charts = `${OUTPUT}/chart`
  const source = `${charts}/moldau`
  cpSync('chart', source, { recursive: true })
  cpSync('LICENSE', `${source}/LICENSE`)
  run(`helm package ${source} --destination ${charts}`)
  rmSync(source, { recursive: true })
  return [...packagesOf(version).map(each => each.file), `${charts}/moldau-${version}.tgz`]
}

/** A published version cannot be replaced, so a second try leaves out a package that the first one has published. */
export function publishPackages(version: string, registry: string): void {
  for (const { id, file } of packagesOf(version)) {
    const viewed = spawnSync(`npm view ${id} dist.integrity --prefer-online --registry ${registry}`, {
      shell: true,
      encoding: 'utf8'
    })
    const published = viewed.status === 0 ? viewed.stdout.trim() : ''
    if (published === `sha512-${createHash('sha512').update(readFileSync(file)).digest('base64')}`) {
      console.log(`${id} is already published`)
      continue
    }
    if (published !== '') throw new Error(`${id} is already published, with other contents`)
    const tag = isPrerelease(version) ? 'next' : 'latest'
    // npm asks for the second factor only if both its input and its output are a terminal.
    execSync(`npm publish ./${file} --loglevel warn --access public --tag ${tag} --registry ${registry}`, {
      stdio: 'inherit'
    })
    console.log(`published ${id}`)
  }
}
