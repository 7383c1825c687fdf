#ifndef SRV_MEMORY_H
#define SRV_MEMORY_H

/* Returns freed heap to the system if enough of it is still resident. */
void srv_memory_trim(void);

#endif
