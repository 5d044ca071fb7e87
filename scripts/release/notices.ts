// The licence notices of other people's code in the packages. Each step of the build records the packages that the
// bundler has read for a file, so a new dependency cannot enter a bundle without its notice.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Metafile } from 'esbuild'

/** The directories of packages, relative to the project, by the file that contains their code. */
export type Contents = Readonly<Record<string, readonly string[]>>

const root = resolve(import.meta.dirname, '../..')
/** The file beside the bundles that has their `Contents`. */
export const CONTENTS_FILE = 'contents.json'
const LICENCE_FILE = /^(licen[cs]e|copying|notice)\b/i

const read = (...path: string[]): string => readFileSync(resolve(root, ...path), 'utf8').trim()
const storedLicence = (file: string): string => read('scripts/release/licences', file)
const licenceFilesOf = (directory: string): string[] =>
  readdirSync(resolve(root, directory)).filter(name => LICENCE_FILE.test(name))

export function recordedContents(bin: string): Contents {
  return JSON.parse(read(bin, CONTENTS_FILE))
}

/** The directories of the packages that the bundler has read. The paths in `metafile` are relative to the project. */
export function packagesIn(metafile: Metafile): string[] {
  const packages = Object.keys(metafile.inputs).flatMap(path => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [])
  return [...new Set(packages)].sort()
}

function licenceOf(directory: string): string {
  const texts = licenceFilesOf(directory).map(name => read(directory, name))
  if (texts.length > 0) return texts.join('\n\n')
  const { name, license, author } = JSON.parse(read(directory, 'package.json'))
  if (license !== 'MIT') throw new Error(`${name} has no licence file, and the text of ${license} is not known`)
  const by = author === undefined ? '' : `, and the author ${author.name ?? author}`
  return `The package has no licence file. Its manifest names the MIT License${by}.\n\n${storedLicence('mit.txt')}`
}

/** The text of the file NOTICE. */
export function noticeOf(artifact: string, contents: Contents): string {
  const directories = [...new Set(Object.values(contents).flat())].sort()
  const sections = directories.map(directory => {
    const { name, version } = JSON.parse(read(directory, 'package.json'))
    const files = Object.keys(contents).filter(file => contents[file]!.includes(directory))
    return `== ${name} ${version}, in ${files.join(' and ')} ==\n\n${licenceOf(directory)}`
  })
  const opening = `${artifact} is under the Apache License 2.0 (see LICENSE). It contains the following software of others.`
  return `${[opening, ...sections].join('\n\n')}\n`
}

/** The package also has `bundleDependencies` in its node_modules. Those with licence files need no further notice. */
export function noticeOfPackage(bin: string): string {
  const locked = Object.entries<{ inBundle?: boolean }>(JSON.parse(read('package-lock.json')).packages)
  const bundled = locked.flatMap(([path, each]) => (each.inBundle && existsSync(resolve(root, path)) ? path : []))
  const files = Object.entries(recordedContents(bin)).map(([file, packages]) => [`build/bin/${file}`, packages])
  const unlicensed = bundled.filter(path => licenceFilesOf(path).length === 0)
  return noticeOf('moldau', { ...Object.fromEntries(files), 'node_modules/': unlicensed })
}
