// A model client that works until the run tells it to stop.

export class Stoppable {
  protected isStopping = false

  /** The client begins no new work, but finishes what is in flight. */
  stop(): void {
    this.isStopping = true
  }
}
