/* A named successor that has the whole sealed log does not pull (PROTOCOL.md §6.7), so no copy promises it to refuse
   older masters. This model shows that nothing needs that promise.

   There are three voters, a quorum of two, and TERMS epochs. There is no time and no lease: a former master goes on
   writing and committing until somebody pulls from it, or sends it records of a later term. Its frames can arrive at
   any later time. So only promises and the seal protect the log. A winner that does pull reaches one other copy.
   Any winner counts as the named successor.

   A log is a set of bits, two for each epoch: the record that opens the term, and one put. Two logs with the same last
   record are equal, so the greater number is the greater position.

   S18: what was committed in a term is in the log with which each later term opens, even if it was committed later
   S22: once a successor has skipped the pull, no record exists between the end of its log and its own term

   Mutants: ANY_EPOCH  the successor skips the pull although an epoch lies between the sealed term and its own
            UNOPENED   the resigner has not opened its term, so its own pull may be unfinished
            SHORT_LOG  the successor skips the pull without the whole log
            LATE_PUT   the log goes on after the position that the resignation names
            NO_PROMISE no pull makes a copy refuse older masters; this shows that the model can need a promise
   They run with ONLY_S18, which shows that each of them loses a committed record. */
#ifndef TERMS
#define TERMS 3         /* 3 or 4 */
#endif

#define SLAVE   0
#define OPENING 1
#define MASTER  2
#define SEALED  3       /* it has resigned, and still serves its streams */

byte copy[3];
byte role[3];
byte epoch[3];          /* the epoch of its term, unless it is a slave */
byte promised[3];       /* it refuses the frames of lesser epochs */

/* These are by epoch. */
byte written[TERMS+1];  /* the log of that term's master; 0 until the term opens */
byte committed[TERMS+1];
byte sealed[TERMS+1];   /* the log that the resignation names */
bool won[TERMS+1];
bool resigned[TERMS+1];
bool skipped[TERMS+1];

byte e, f;              /* the epochs that check compares */

#define FIRST(e) (1<<(2*(e)-2))
#define PUT(e)   (2<<(2*(e)-2))
#define BEFORE(e) (written[e] & (FIRST(e)-1))   /* the log with which the term has opened */

#ifdef ANY_EPOCH
#define FOLLOWS(i,r) (epoch[i]>r)
#else
#define FOLLOWS(i,r) (epoch[i]==r+1)
#endif
#ifdef UNOPENED
#define HAS_OPENED(r) (true)
#else
#define HAS_OPENED(r) (sealed[r]>=FIRST(r))
#endif
#ifdef SHORT_LOG
#define WHOLE(i,r) (true)
#else
#define WHOLE(i,r) (copy[i]==sealed[r])
#endif
#ifdef LATE_PUT
#define WRITES(i) (role[i]>=MASTER && written[epoch[i]]>0)
#else
#define WRITES(i) (role[i]==MASTER)
#endif

inline check() {
  for (f : 2 .. TERMS) {
    for (e : 1 .. f-1) {
      assert(written[f]==0 || (committed[e] & ~written[f])==0);         /* S18 */
#ifndef ONLY_S18
      assert(!skipped[f] || written[e]<=BEFORE(f));                     /* S22 */
#endif
#ifdef WITNESS          /* reachable: a successor has skipped the pull, and has inherited committed records */
      assert(!skipped[f] || committed[e]==0);
#endif
    }
  };
  e=0; f=0
}

inline step_down(i) { role[i]=SLAVE; epoch[i]=0 }

inline promise(i, to) {
#ifndef NO_PROMISE
  if :: promised[i]<to -> promised[i]=to; step_down(i) :: else fi
#else
  skip
#endif
}

inline open(i) {
  printf("%d opens epoch %d with the log %d\n", i, epoch[i], copy[i]);
  role[i]=MASTER; copy[i]=copy[i]|FIRST(epoch[i]); written[epoch[i]]=copy[i]; check()
}

/* A vote promises nothing about the log. It only ensures that an epoch has one winner at most (S2). */
#define A_WINS(i,r)  :: d_step { !won[r] && r>promised[i] -> won[r]=true; epoch[i]=r; role[i]=OPENING; promised[i]=r; \
                        printf("%d wins epoch %d\n", i, r) }
#define A_PULLS(i,j) :: d_step { role[i]==OPENING && promised[j]<=epoch[i] -> promise(j, epoch[i]); \
                        if :: copy[j]>copy[i] -> copy[i]=copy[j] :: else fi; printf("%d pulls from %d\n", i, j); open(i) }
#define A_SKIPS(i,r) :: d_step { role[i]==OPENING && resigned[r] && FOLLOWS(i,r) && HAS_OPENED(r) && WHOLE(i,r) -> \
                        skipped[epoch[i]]=true; printf("%d skips the pull\n", i); open(i) }
#define A_PUTS(i)    :: d_step { WRITES(i) && copy[i]<PUT(epoch[i]) -> copy[i]=copy[i]|PUT(epoch[i]); \
                        written[epoch[i]]=copy[i]; printf("%d puts\n", i); check() }
#define A_RESIGNS(i) :: d_step { role[i]==MASTER || role[i]==OPENING -> role[i]=SEALED; sealed[epoch[i]]=copy[i]; \
                        resigned[epoch[i]]=true; printf("%d seals the log %d\n", i, copy[i]) }
/* A frame of the epoch r arrives. It commits its records if the master of that term has not stepped down. */
#define A_TAKES(i,r) :: d_step { written[r]>copy[i] && promised[i]<=r -> promised[i]=r; step_down(i); \
                        copy[i]=written[r]; printf("%d takes the log %d\n", i, copy[i]); \
                        if :: epoch[0]==r || epoch[1]==r || epoch[2]==r -> committed[r]=copy[i] :: else fi; check() }

#define EACH(a)  a(0) a(1) a(2)
#define PAIRS(a) a(0,1) a(0,2) a(1,0) a(1,2) a(2,0) a(2,1)
#define OF_EPOCH(a,r) a(0,r) a(1,r) a(2,r)

init {
  do
  A_WINS(0,1)           /* the voters are alike, so it does not matter which of them wins the first epoch */
  OF_EPOCH(A_WINS,2) OF_EPOCH(A_WINS,3)
  PAIRS(A_PULLS)
  OF_EPOCH(A_SKIPS,1) OF_EPOCH(A_SKIPS,2)
  EACH(A_PUTS)
  EACH(A_RESIGNS)
  OF_EPOCH(A_TAKES,1) OF_EPOCH(A_TAKES,2) OF_EPOCH(A_TAKES,3)
#if TERMS>3
  OF_EPOCH(A_WINS,4) OF_EPOCH(A_SKIPS,3) OF_EPOCH(A_TAKES,4)
#endif
  od
}
