// Waits for a sender that cannot be reached, so that a download keeps what it has.

// In milliseconds: the first and the longest pause between two attempts, and how long an outage may last. Chromium holds
// a handshake back twice as long for each one that has failed in the last five minutes, so a page that tried more than
// ten times in those would lock itself out.
const [pauseMin, pauseMax, outageMax] = [1_000, 60_000, 3_600_000];

// Unreachable is the error of a failed dial or a lost connection, which is worth another try.
export class Unreachable extends Error {}

export class Outage {
  #report;
  /** @type {number | undefined} undefined while the sender answers */
  #began;
  #pause = pauseMin;

  /** @param {(cause?: Error) => void} report gets the cause of each failed attempt, and none when the wait is over */
  constructor(report) {
    this.#report = report;
  }

  /**
   * Returns when the next attempt is due. It throws an error that no attempt can mend, or that has lasted too long.
   * @param {unknown} error
   */
  async endure(error) {
    this.#began ??= Date.now();
    if (!(error instanceof Unreachable) || Date.now() - this.#began > outageMax) {
      this.end();
      throw error;
    }

    this.#report(error);
    await new Promise((resume) => setTimeout(resume, this.#pause));
    this.#pause = Math.min(3 * this.#pause, pauseMax);
  }

  end() {
    if (this.#began === undefined) return;
    [this.#began, this.#pause] = [undefined, pauseMin];
    this.#report();
  }
}
