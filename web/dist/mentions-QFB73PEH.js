import{pb as o,qb as r}from"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{r as findMentions,o as listSegments};
