// A response that browsers save as a file.

export class Download {
  readonly name: string
  readonly bytes: Buffer

  constructor(name: string, bytes: Buffer) {
    this.name = name.replace(/[^\w.-]/g, '_')
    this.bytes = bytes
  }
}
