import{t as o}from"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{o as removeFlags};
