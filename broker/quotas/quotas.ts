// The quotas of one broker.
export class Quotas {
  readonly parts: object

  constructor(parts: object) {
    this.parts = parts
  }

  admit(_address: string, _listenerName: string): boolean | Promise<boolean> {
    return true
  }
}
