package io.curvefs.client.text;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Recognizes the names that common trainers give to their files. Pure. */
public final class CheckpointNames {
  /** Receives the entries that a resume moves out of its parent directory. */
  public static final String LOST_DIRECTORY = ".curvefs-lost";

  /** The names above it are those of runs, even if they look like steps. */
  private static final String STEPS_PARENT = "checkpoints";

  private static final Pattern STEP_DIRECTORY =
      pattern(
          "(?:^(?:tmp.|global.?)?(?:checkpoint|ckpt|step|epoch|iter(?:ation)?)[-_.]?|(?:step|epoch)=)(\\d+)");
  private static final Pattern STEP_FILE = pattern("(step|epoch|iter(ation)?)[-_=.]?\\d");
  private static final Pattern PADDED_NUMBER = pattern("^0\\d{3,}$");
  private static final Pattern ORBAX_STEP = pattern("^\\d+($|\\.orbax-)");
  private static final Pattern ORBAX_CONTENT = pattern("ocdbt|^default$|^_.*METADATA$");
  private static final Pattern ALIAS = pattern("^(last|latest|best)($|[-_.])");
  private static final Pattern TENSORS = pattern("\\.(ckpt|pth?|pth\\.tar|safetensors)$");
  private static final Pattern POINTER = pattern("^(latest[a-z_]*|last_checkpoint)(\\.txt)?$");
  private static final Pattern TEMPORARY = pattern("^\\.?tmp|[-_.](tmp|temp$|partial$)");
  private static final Pattern UNFINISHED = pattern("[-_.]?(unfinished|incomplete|in.?progress)$");
  private static final String BACKUP_WORD = "(bak|backup|old|prev(ious)?)";
  private static final Pattern BACKUP_MARK =
      pattern("^" + BACKUP_WORD + "[-_.]|[-_.]" + BACKUP_WORD + "(?=$|\\.)|~$|\\.\\d+$");
  private static final Pattern BACKUP = pattern("^" + BACKUP_WORD + "(\\.[a-z]+)?$");
  private static final Pattern LOST = pattern("\\.lost(\\.\\d+)?$");
  private static final Pattern TRANSIENT =
      Pattern.compile("(^|/)(\\.git/|\\.curvefs-)|(\\.lock|\\.pid|-journal|-wal|-shm)$");
  private static final Pattern LOG =
      pattern(
          "tfevents|(^|[-_.])(log|stdout|stderr)([-_.]?(rank)?[-_]?\\d+)?(\\.txt)?$|\\.(out|err)$");
  private static final Pattern TABLE_OR_CODE =
      pattern("\\.(csv|jsonl|wandb|py|sh|sbatch|md|ipynb)$");

  private CheckpointNames() {}

  private static Pattern pattern(String regex) {
    return Pattern.compile(regex, Pattern.CASE_INSENSITIVE);
  }

  /** Returns the index of the name in a file's path that stands for one save, or -1 if unknown. */
  public static int stepIndex(List<String> path) {
    int file = path.size() - 1;
    boolean isOrbax = false;
    for (int at = file - 1; at >= 0 && !path.get(at).equals(STEPS_PARENT); at--) {
      String number = stepNumber(path.get(at));
      if (!number.isEmpty()) {
        // Hugging Face Trainer with DeepSpeed writes checkpoint-5/global_step5.
        return at > 0 && number.equals(stepNumber(path.get(at - 1))) ? at - 1 : at;
      }
      isOrbax |= ORBAX_CONTENT.matcher(path.get(at + 1)).find();
      if (isOrbax && ORBAX_STEP.matcher(path.get(at)).find()) {
        return at;
      }
    }
    String name = path.get(file);
    return STEP_FILE.matcher(name).find() || isAlias(name) || isUnrelated(name) ? file : -1;
  }

  private static String stepNumber(String directory) {
    Matcher matcher = STEP_DIRECTORY.matcher(directory);
    return matcher.find() ? matcher.group(1) : "";
  }

  /**
   * Returns the directory that has a file's checkpoint and the earlier ones.
   *
   * @param file the path below the mount point, with a leading slash
   */
  public static String runDirectory(String mountPoint, String file) {
    List<String> path = List.of(file.substring(1).split("/", -1));
    int step = path.contains(LOST_DIRECTORY) ? path.indexOf(LOST_DIRECTORY) : stepIndex(path);
    if (step < 0) {
      step = path.size() - 1;
      String parent = step > 0 ? path.get(step - 1) : "";
      if (isAlias(parent) || isTemporary(parent) || PADDED_NUMBER.matcher(parent).find()) {
        step--;
      }
    }
    return step == 0 ? mountPoint : mountPoint + "/" + String.join("/", path.subList(0, step));
  }

  /** Whether a name is that of a checkpoint, or is derived from one. */
  public static boolean isStep(String name) {
    return !stepNumber(name).isEmpty()
        || STEP_FILE.matcher(name).find()
        || ORBAX_STEP.matcher(name).find()
        || isAlias(name);
  }

  private static boolean isAlias(String name) {
    return ALIAS.matcher(name).find();
  }

  /** Whether a job loads a file of this name, unlike a log that it keeps open. */
  public static boolean isSavedState(String name) {
    return isPointer(name) || TENSORS.matcher(name).find();
  }

  /** Whether a job resumes from this name, and starts again without it. */
  public static boolean isLast(String name) {
    return isAlias(name) && !name.regionMatches(true, 0, "best", 0, 4);
  }

  /** Whether a file of this name only says which checkpoint is the newest. */
  public static boolean isPointer(String name) {
    return POINTER.matcher(name).find();
  }

  /** Whether a name exists only during a save or a removal. */
  public static boolean isTemporary(String name) {
    return TEMPORARY.matcher(name).find() || isUnfinishedMarker(name);
  }

  /** NeMo deletes each checkpoint that has such a marker. */
  public static boolean isUnfinishedMarker(String name) {
    return UNFINISHED.matcher(name).find();
  }

  /**
   * Whether a name suggests an earlier version of another: for model.pt, these are model.pt itself,
   * model.pt.bak, model_prev.pt and prev.pt, among others.
   */
  public static boolean isBackupOf(String name, String original) {
    return name.equals(original)
        || BACKUP_MARK.matcher(name).replaceFirst("").equals(original)
        || BACKUP.matcher(name).matches();
  }

  /** Whether a name already says that the data is incomplete. */
  public static boolean isLost(String name) {
    return LOST.matcher(name).find();
  }

  /**
   * Whether programs remove a path to record something. A stale lock would block its program,
   * SQLite would undo a transaction, and Git would reset a branch.
   */
  public static boolean isTransient(String path) {
    return TRANSIENT.matcher(path).find() || isUnfinishedMarker(path);
  }

  public static boolean isLog(String name) {
    return LOG.matcher(name).find();
  }

  /** Whether an entry beside the checkpoints plays no part in resuming. */
  public static boolean isUnrelated(String name) {
    return isLog(name)
        || TABLE_OR_CODE.matcher(name).find()
        || TRANSIENT.matcher(name).find()
        || isLost(name);
  }
}
