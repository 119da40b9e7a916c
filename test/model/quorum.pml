/* Commits by the quorum alone (PROTOCOL.md §10.5). 0 is the master, and 1 and 2 are slaves with one vote each. A log is
   its length. Slaves join and are dropped, and one that joins may or may not announce that it commits on disk by a
   quorum, as after an upgrade or a step back. Each change appends a list, which names the slaves in sync or nobody.

   There is no time, but a slave's echo expires before the master drops it. The master may die at any moment, so the
   invariants hold in each state.

   sure:   a slave that is surely in sync has all that is committed, because it takes over without the proof (S18)
   copies: a record that is committed while a slave is in sync is on two machines
   old:    commits wait for a slave in sync that has not announced the rule

   Mutants: STILL_LISTED  the list names the slaves although commits do not wait for them
            NO_LIST_ACK   commits do not wait until the slaves in sync have the list
            ONE_COPY      the votes are enough, even if they are those of one machine
            ANY_SLAVE     the slaves need not announce the rule */
#ifndef MAX
#define MAX 4           /* records, including the lists */
#endif
#ifndef OWN
#define OWN 1           /* votes of the master */
#endif
#define QUORUM ((OWN+2)/2+1)

byte n[3];              /* records in memory */
byte disk[3];           /* records on disk */
bool in[3];             /* in sync, as the master sees it */
bool announces[3];
bool echo[3];           /* the slave's last echo has not expired */
byte list[MAX+1];       /* by record: the slaves that the latest list names, as bits */
byte listAt;            /* the record of the latest list */
bool alone;             /* the master commits by the quorum alone */
byte committed;

#define SURE(i)     (echo[i] && (list[n[i]]&i))
#define ALL_HAVE(k) ((!in[1] || n[1]>=k) && (!in[2] || n[2]>=k))
#define VOTES(k)    (OWN*(disk[0]>=k) + (disk[1]>=k) + (disk[2]>=k))
#define DISKS(k)    ((disk[0]>=k) + (disk[1]>=k) + (disk[2]>=k))

#ifdef ANY_SLAVE
#define ANNOUNCED (true)
#else
#define ANNOUNCED (announces[1] && announces[2])
#endif
#ifdef STILL_LISTED
#define NAMES_NOBODY (false)
#else
#define NAMES_NOBODY (alone)
#endif
#ifdef NO_LIST_ACK
#define HAVE_LIST (true)
#else
#define HAVE_LIST (ALL_HAVE(listAt))
#endif
#ifdef ONE_COPY
#define TWO_DISKS(k) (true)
#else
#define TWO_DISKS(k) (DISKS(k)>=2)
#endif
#define COMMITS(k) (VOTES(k)>=QUORUM && HAVE_LIST && (ALL_HAVE(k) || (alone && TWO_DISKS(k))))

inline check(i) {
  assert(!SURE(i) || committed<=n[i])   /* sure */
}

inline appendList() {
  alone = in[1] && in[2] && ANNOUNCED;
  n[0]++;
  listAt = n[0];
  list[listAt] = (NAMES_NOBODY -> 0 : in[1] + 2*in[2])
}

inline commit() {
  committed++;
  printf("%d is committed\n", committed);
#ifdef WITNESS          /* reachable: a commit without a slave that is in sync */
  assert(!alone || ALL_HAVE(committed));
#endif
  assert(!(in[1] || in[2]) || n[1]>=committed || n[2]>=committed);              /* copies */
  assert(ALL_HAVE(committed) || (announces[1] && announces[2]));                /* old */
  check(1);
  check(2)
}

#define A_COPY(i)   :: d_step { n[i]<n[0] -> n[i]++; check(i) }
#define A_SYNC(i)   :: d_step { disk[i]<n[i] -> disk[i]=n[i] }
#define A_JOIN(i,a) :: d_step { !in[i] && n[i]==n[0] && n[0]<MAX -> printf("%d joins, announces %d\n", i, a); \
                       in[i]=true; announces[i]=a; appendList() }
#define A_ECHO(i)   :: d_step { in[i] && !echo[i] -> echo[i]=true; check(i) }
#define A_AGES(i)   :: d_step { echo[i] -> echo[i]=false }
#define A_DROP(i)   :: d_step { in[i] && !echo[i] && n[0]<MAX -> printf("%d is dropped\n", i); \
                       in[i]=false; announces[i]=false; appendList() }
#define BOTH(a) a(1) a(2)

init {
  do
  :: d_step { n[0]<MAX -> n[0]++; list[n[0]]=list[n[0]-1] }
  :: d_step { committed<n[0] && COMMITS(committed+1) -> commit() }
  BOTH(A_COPY)
  A_SYNC(0) BOTH(A_SYNC)
  A_JOIN(1,true) A_JOIN(1,false) A_JOIN(2,true) A_JOIN(2,false)
  BOTH(A_ECHO)
  BOTH(A_AGES)
  BOTH(A_DROP)
  od
}
