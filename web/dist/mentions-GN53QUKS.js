import{va as o,wa as r}from"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{r as findMentions,o as listSegments};
