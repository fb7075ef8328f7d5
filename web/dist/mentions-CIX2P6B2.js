import{lb as o,mb as r}from"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{r as findMentions,o as listSegments};
