import{va as o,wa as r}from"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{r as findMentions,o as listSegments};
