import{m as o}from"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{o as removeFlags};
