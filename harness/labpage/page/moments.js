/// A moment at which the cursor can stop. Its text is created when it is first read.
class Moment {
  constructor(recording, at, server, kind, event, message) {
    this.recording = recording;
    this.at = at;
    this.server = server;
    this.event = event;
    this.message = message;
    this.call = message?.call;
    this.kind = kind;
    this.i = 0; // its index, once the moments are sorted
    this.fault = kind === "crashed" || kind === "fault" || kind === "started" && at > 1000;
  }

  get text() {
    return (this.said ??= this.recording.describeMoment(this));
  }
}
