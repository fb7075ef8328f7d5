import{lb as o,mb as r}from"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{r as findMentions,o as listSegments};
