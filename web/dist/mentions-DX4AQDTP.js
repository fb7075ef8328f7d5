import{lb as o,mb as r}from"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{r as findMentions,o as listSegments};
